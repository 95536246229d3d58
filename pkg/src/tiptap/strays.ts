/** A `stray` node names new characters whose surrounding text a teammate has taken away. While it is `removed`, they are hidden. */
import type { Edit } from "./edit.js";
import { append, type Fields, keyOf, type Range, type Run } from "./stored.js";

interface StrayNode {
  id: string;
  range: Range;
  isHidden: boolean;
}

/** Every member makes the same node, so a late one cannot hide text that was put back. */
export function hideRun(edit: Edit, { id, length }: Run): void {
  edit.create({ type: "stray", state: "removed", range: [id.client, id.clock, length] }, `~${keyOf(id)}+${length}`);
}

export class StrayNodes {
  readonly #byClient = new Map<number, StrayNode[]>();

  constructor(nodes: ReadonlyMap<string, Fields>) {
    for (const [id, { range, state }] of nodes)
      if (Array.isArray(range)) append(this.#byClient, range[0], { id, range, isHidden: state === "removed" });
  }

  /** The node that covers the start of a run. One that was put back wins. */
  of({ id: { client, clock }, text }: Run): StrayNode | undefined {
    const nodes = text ? this.#byClient.get(client) : undefined;
    const found = nodes?.filter(({ range: [, from, length] }) => from <= clock && clock < from + length);
    return found?.find(({ isHidden }) => !isHidden) ?? found?.[0];
  }
}
