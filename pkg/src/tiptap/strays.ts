/** A `stray` node names new characters whose surrounding text a teammate has taken away. While it is `removed`, they are hidden. */
import { type Edit, follows, groups } from "./edit.js";
import { append, type Char, type Fields, keyOf, type Range, type Run } from "./stored.js";

interface StrayNode {
  id: string;
  range: Range;
  isHidden: boolean;
}

/** Every member makes the same node, so a late one cannot hide text that was put back. */
export function hideRun(edit: Edit, { id, length }: Run): string {
  return edit.create(
    { type: "stray", state: "removed", range: [id.client, id.clock, length] },
    `~${keyOf(id)}+${length}`,
  );
}

/** Stores a member's choice, which no merge overrules. */
export function setHidden(edit: Edit, chars: Char[], isHidden: boolean): void {
  const strays = new StrayNodes(edit.stored.nodes);
  const uncovered = chars.filter((char) => !strays.of(char));
  const runs = groups(uncovered, (left, right) => follows(left.id, right.id));
  const added = runs.map((run) => hideRun(edit, { ...run[0], length: run.length }));
  const existing = chars.flatMap((char) => strays.allOf(char)).map(({ id }) => id);
  for (const id of [...added, ...existing]) edit.set(id, "state", isHidden ? "removed" : "withdrawn");
}

export class StrayNodes {
  readonly #byClient = new Map<number, StrayNode[]>();

  constructor(nodes: ReadonlyMap<string, Fields>) {
    for (const [id, { range, state }] of nodes)
      if (Array.isArray(range)) append(this.#byClient, range[0], { id, range, isHidden: state === "removed" });
  }

  /** The node that covers the start of a run. One that was put back wins. */
  of(run: Run): StrayNode | undefined {
    const found = this.allOf(run);
    return found.find(({ isHidden }) => !isHidden) ?? found[0];
  }

  isPutBack(run: Run): boolean {
    return this.of(run)?.isHidden === false;
  }

  allOf({ id: { client, clock }, text }: Run): StrayNode[] {
    const nodes = text ? this.#byClient.get(client) : undefined;
    return nodes?.filter(({ range: [, from, length] }) => from <= clock && clock < from + length) ?? [];
  }
}
