/**
 * Yjs trusts the neighbours that an item names. If they contradict each other, the item's position depends on the order
 * of the updates, so a reader of the records and a reader of a snapshot see different documents.
 */
import * as Y from "yjs";

/**
 * Runs `apply`, in which each such item becomes deleted content, as does one whose parent is gone.
 * The check must run at the integration, because an item can wait inside Yjs for its neighbours. Yjs has no hook for it.
 */
export function withoutMisplaced(apply: () => void): void {
  const { prototype } = Y.Item;
  const { integrate } = prototype;
  prototype.integrate = function (transaction, offset) {
    if (!isPlaced(this, transaction.doc, offset)) this.parent = null;
    integrate.call(this, transaction, offset);
  };
  try {
    apply();
  } finally {
    prototype.integrate = integrate;
  }
}

/** Whether both neighbours are in the item's list, and in order. The document has the first `offset` elements already. */
function isPlaced(item: Y.Item, { store }: Y.Doc, offset: number): boolean {
  const { id, origin, right } = item;
  const left = offset > 0 ? Y.getItem(store, Y.createID(id.client, id.clock + offset - 1)) : item.left;
  if (!isSibling(item, left) || !isSibling(item, right)) return false;
  if (!left || !right) return true;
  // Yjs has split the left neighbour, because the right one lies within it.
  if (offset === 0 && left.id.clock + left.length - 1 !== origin?.clock) return false;
  let next = left.right;
  while (next && next !== right) next = next.right;
  return next === right;
}

function isSibling({ parent, parentSub }: Y.Item, other: Y.Item | null): boolean {
  return !other || (other.parent === parent && other.parentSub === parentSub);
}
