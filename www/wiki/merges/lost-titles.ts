/** Finds the titles that have lost against a concurrent one. */

import { keyOf } from "remuda/tiptap/internal";
import * as Y from "yjs";
import { Title } from "../title.js";
import { isProposal } from "../title-proposals.js";
import { type Displaced, typistOf } from "./displaced.js";

/** Reports only the conflicts in which the member has a part. The loser may have left, so the winner reports it too. */
export function watchLostTitles(
  tree: Y.Doc,
  member: () => string,
  onLost: (lane: string, title: Displaced) => void,
): void {
  const pages = tree.getMap<Y.Map<unknown>>("pages");
  const check = (lane: string): void => {
    const fields = pages.get(lane);
    if (!(fields instanceof Y.Map) || [...fields.keys()].filter(isProposal).length < 2) return;
    const { rivals, text: shown } = new Title(fields);
    if (!rivals.some(({ id }) => typistOf(tree, id.client) === member())) return;
    for (const { id, text } of rivals) {
      const by = typistOf(tree, id.client);
      if (!by || !text.trim() || text === shown) continue;
      queueMicrotask(() => onLost(lane, { key: keyOf(id), by, kind: "title", text }));
    }
  };
  pages.observeDeep((events, { local }) => {
    if (local) return;
    const lanes = events.flatMap((it) => (it.path.length === 0 ? [...it.keys.keys()] : String(it.path[0])));
    for (const lane of new Set(lanes)) check(lane);
  });
}
