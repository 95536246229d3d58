/** Finds two writers under one Yjs id. Yjs keeps whichever content arrives first, and silently ignores the other. */
import type * as Y from "yjs";
import type { Yjs } from "./update-rules.js";

/**
 * The first id at which `update` has other content than `doc`. `isForeign` decides for content that `doc` has deleted.
 * The result is the same before and after Yjs has collected that content.
 * With `isLost`, another device may have sent an item again without a neighbour that it refused. That is no conflict.
 */
export function findConflict(
  yjs: Yjs,
  doc: Y.Doc,
  update: Uint8Array,
  isForeign?: (id: Y.ID) => boolean,
  isLost = false,
): Y.ID | null {
  for (const item of yjs.decodeUpdate(update).structs) {
    if (!(item instanceof yjs.Item)) continue;
    const { client } = item.id;
    const end = Math.min(item.id.clock + item.length, yjs.getState(doc.store, client));
    for (let { clock } = item.id; clock < end; ) {
      const id = yjs.createID(client, clock);
      const known: Y.Item | Y.GC = yjs.getItem(doc.store, id);
      const count = Math.min(end, known.id.clock + known.length) - clock;
      const hasPosition = known instanceof yjs.Item && !(known.parent as Y.AbstractType<unknown>)._item?.deleted;
      if (hasPosition && !(isLost && lacksNeighbour(yjs, doc, item)) && !isSamePosition(yjs, doc, item, known, clock))
        return id;
      if (hasContent(yjs, item)) {
        const same = hasContent(yjs, known) ? sameLength(yjs, item, known, clock, count) : isForeign?.(id) ? 0 : count;
        if (same < count) return yjs.createID(client, clock + same);
      }
      clock += count;
    }
  }
  return null;
}

function lacksNeighbour(yjs: Yjs, { store }: Y.Doc, { origin, rightOrigin }: Y.Item): boolean {
  return [origin, rightOrigin].some((id) => id && id.clock >= yjs.getState(store, id.client));
}

function hasContent(yjs: Yjs, struct: Y.Item | Y.GC): struct is Y.Item {
  return struct instanceof yjs.Item && !struct.deleted && !(struct.content instanceof yjs.ContentDeleted);
}

/** `item` is decoded. It names its parent only if it has no neighbours. */
function isSamePosition(yjs: Yjs, doc: Y.Doc, item: Y.Item, known: Y.Item, clock: number): boolean {
  const originOf = ({ id, origin }: Y.Item): Y.ID | null =>
    clock > id.clock ? yjs.createID(id.client, clock - 1) : origin;
  if (!yjs.compareIDs(originOf(item), originOf(known)) || !yjs.compareIDs(item.rightOrigin, known.rightOrigin))
    return false;
  const [parent, type] = [item.parent as Y.ID | string | null, known.parent as Y.AbstractType<unknown>];
  if (parent === null) return true;
  const isSame =
    typeof parent === "string" ? doc.share.get(parent) === type : yjs.compareIDs(parent, type._item?.id ?? null);
  return isSame && item.parentSub === known.parentSub;
}

/** How many of `count` elements from `clock` on are equal. */
function sameLength(yjs: Yjs, one: Y.Item, other: Y.Item, clock: number, count: number): number {
  const elementOf = ({ id, content }: Y.Item, index: number): string => {
    const at = clock + index - id.clock;
    if (content instanceof yjs.ContentString) return content.str[at] as string;
    const encoder = new yjs.UpdateEncoderV1();
    (content instanceof yjs.ContentAny ? new yjs.ContentAny([content.arr[at]]) : content).write(encoder, 0);
    return `${content.getRef()} ${encoder.toUint8Array()}`;
  };
  for (let index = 0; index < count; index++) {
    const [first, second] = [elementOf(one, index), elementOf(other, index)];
    // Yjs replaces both halves of a surrogate pair that it splits.
    if (first !== second && !/^(\ufffd[\ud800-\udfff]|[\ud800-\udfff]\ufffd)$/.test(first + second))
      return index > 0 && /[\udc00-\udfff]/.test(first) ? index - 1 : index;
  }
  return count;
}
