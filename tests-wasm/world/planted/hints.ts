/** Hints order the search for each fault. A stale or missing hint costs time, and changes no result. */
import { generate } from "../generator/history.js";
import { STEPS } from "../generator/steps/index.js";

/** The seed that last caught the fault, and the kinds of step, arguments and features that lead to its code. */
const HINTS: Record<string, [seed: number, words: string]> = {
  "a deleted stream's clients never halt": [17, "deleteTenant"],
  '"Saved" ignores other tabs': [39, "edit type stall offline"],
  "`ticket.durable` resolves at the provisional answer": [100, "fast send"],
  "`whenStored()` resolves before the write": [22, "visitOffline crash atOnce fast"],
  "a removal keeps the data key": [14, "encrypted remove removeEverywhere"],
  "an earlier page is reversed": [96, "chatty sendMany last pageBack"],
  "a copy drops every file": [62, "carryFiles"],
  "the endpoint admits a removed member": [5, "remove removeEverywhere"],
  "`loadEarlier` returns nothing": [68, "sendMany last pageBack"],
  "`whenProven()` hangs": [51, "prove"],
  "`whenArchived()` hangs": [16, "archive"],
  "every upload fails": [62, "upload"],
  "`signOut` keeps the documents": [99, "fast signOut"],
  "Yjs deletions are lost": [56, "type erase undo"],
  "`revokeGrants()` does nothing": [21, "withoutHistory changeRole"],
  "a job is acknowledged before its handler": [59, "post workBriefly workTogether"],
  "`restoreDocument` does nothing": [9, "restoreDocument"],
  "a carried append repeats": [46, "loseAnswer recover migrate cold flaky"],
  '"Saved" shows over moved edits': [81, "fast visitOffline recover migrate"],
  "a dismissed offline append is sent": [3, "visitOffline retract"],
  "`list()` keeps the entries that it has replaced": [5, "list"],
  "a second tab's append never wakes the leader": [29, "send sendMany"],
  "`documentHeads` misses edits": [85, "heads"],
  "large edits are not sent again after a crash": [98, "pasteAndCrash provider"],
  "a 401 halts the client": [16, "expire 401"],
  "`history: false` gives old keys": [21, "encrypted withoutHistory"],
  "queued files do not move to a successor": [62, "carryFiles"],
  "an uploader cannot delete a copied file": [62, "carryFiles"],
  "`editDocument` resolves before its change is durable": [46, "serverEdit"],
  "disowned changes are sent": [72, "sharedDevice"],
  "`messages().append` drops its options": [5, "append.messageId send"],
  "`discardEdits()` does not reach other tabs": [8, "fast narrowRights"],
  "verified text does not move to a successor": [72, "fast edit restore provider"],
  "a reader that resumes gets its pages in the wrong order": [96, "chatty sendMany"],
  "a received file is not cached": [8, "upload"],
  "`countUnsent` misses an unconfirmed page's edits": [8, "fast queues"],
  "a successor forgets who was removed": [3, "remove recover migrate"],
  "a migration drops the settings from `configure`": [96, "configure.maxLanes migrate"],
  "an export ignores `to`": [84, "exportEntries.to export"],
  "a demotion in `authorize` revokes nothing": [8, "narrowRights passive changeRole viewer"],
  "a listener that throws stops its document": [98, "fast throwing"],
};

/** The seeds from 1 to `count`: first the hinted one, then those with the most hinted words, and short ones before long ones. */
export function seedsFor(fault: string, count: number): number[] {
  const [lastCatch, words = ""] = HINTS[fault] ?? [];
  const candidates = Array.from({ length: count }, (_, at) => {
    const { seed, setup, steps } = generate(at + 1);
    const used = new Set([setup, ...steps].join(" ").split(" "));
    const isCostly = [...used].some((word) => STEPS[word]?.isRare);
    const matches = isCostly ? 0 : words.split(" ").filter((word) => used.has(word)).length;
    const fit = seed === lastCatch ? Infinity : matches;
    return { seed, fit, length: steps.length };
  });
  return candidates.sort((a, b) => b.fit - a.fit || a.length - b.length).map(({ seed }) => seed);
}
