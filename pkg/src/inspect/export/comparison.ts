/** Puts the outcome of a comparison into words. */
import type { Catalog } from "./catalog.js";
import type { Difference, Obstacle, Outcome } from "./events.js";
import { copyOf } from "./format.js";
import type { ExportComparison } from "./types.js";
import { count, isoDate, present, time } from "./words.js";

export const OBSTACLES: Record<Obstacle, string> = {
  damaged: "The earlier file is damaged, or is no export or recording. Audit it alone to see why.",
  "other-stream": "The earlier file is of another stream, and this export does not name that stream as its original.",
  "other-signer": "The earlier file has signatures that this export's provider key did not make.",
  "recorded-original": "The log was copied after the recording. Only an export can be compared with a copy.",
  "nothing-shared": "The files have no records of the same lanes. Ask for an export of the earlier file's lanes.",
  "no-originals":
    "The log was copied since, and the earlier file has no entry to find in the copy. Add an older export.",
  gap: "This export starts after the earlier file ends. Audit the exports between them in turn, or ask for one that is made with --after that file.",
  "expired-gap": "The records that follow the earlier file have expired, or were left out.",
  "ends-earlier":
    "This export ends before the earlier file does. Either the files are in the wrong order, or the log has lost its end.",
  "partial-copy":
    "The log was copied since, and this export lacks a part of the copy. Ask for one without --from and --to.",
  "expired-original": "Entries of the earlier file had expired before the log was copied.",
  unreadable: "One of the files lacks the key or the certificate of a copied entry.",
  split: "The copy has a large edit of a document in other parts. Compare the texts of the documents.",
};

type Wording = Omit<ExportComparison, "erased">;

/** `earlier` is undefined for a recording. `erased` counts its entries that were erased since. */
export function comparisonOf(outcome: Outcome, earlier: Catalog | undefined, later: Catalog, erased: number): Wording {
  if (outcome.result === "differs") return differenceOf(outcome, earlier, later);
  if (outcome.result === "incomparable")
    return { result: outcome.result, text: `The files cannot be compared. ${OBSTACLES[outcome.obstacle]}` };
  const { result, sinceMs, madeMs, isPartial, late } = outcome;
  const sentences = present(
    `This export continues the earlier ${earlier ? "export" : "recording"}, which confirms the log up to ${time(sinceMs)}.`,
    madeMs !== null && `That file was made only at ${time(madeMs)}, so it cannot show a change before then.`,
    erased > 0 && `The owner has erased ${count(erased)} of that file since.`,
    isCopy(earlier, later) &&
      `The copies have the content, the authors and the order of that file's ${erased > 0 ? "other " : ""}entries.`,
    late > 0 &&
      `That file lacks ${count(late)} with a signed date in its period. Authors can send entries late, and the owner can add them to a copy.`,
    isPartial && "The files cover different lanes or periods, and only their common part is confirmed.",
  );
  return { result, text: sentences.join(" "), through: isoDate(sinceMs), since: isoDate(madeMs ?? sinceMs), isPartial };
}

const isCopy = (earlier: Catalog | undefined, later: Catalog): boolean =>
  earlier !== undefined && earlier.header.streamId !== later.header.streamId;

function differenceOf(found: Difference, earlier: Catalog | undefined, later: Catalog): Wording {
  const old = found.earlier === null ? undefined : earlier?.describe(found.earlier, later, found.later);
  const now = found.later === null ? undefined : later.describe(found.later, earlier, found.earlier);
  const isSigned = found.fork !== null || found.atMs !== null;
  const first = "The first entry that differs is entry";
  const sentences = present(
    old && `${first} ${old.number} of the earlier file (${old.text}).`,
    old && (now ? `In its place, this export has entry ${now.number} (${now.text}).` : "This export lacks it."),
    !old && now && `${first} ${now.number} (${now.text}). The earlier file's history does not have it.`,
    !old && now && !isSigned && "It was added later under an earlier date, or the provider's clock was set back.",
    isSigned &&
      `The provider has signed two histories${found.fork ? ` (${found.fork})` : ""}. Keep both files as evidence.`,
    !old && !now && found.atMs !== null && `They differ by ${time(found.atMs)}.`,
    !old &&
      !now &&
      "No entry that both files show differs. An export of more lanes or of the whole period may name one.",
    isCopy(earlier, later) && copyOf(later.header)?.isRestored !== false && "It may have been lost in a restore.",
  );
  return {
    result: "differs",
    text: sentences.join(" "),
    ...(now && { entry: now.number }),
    ...(old && { earlierEntry: old.number }),
  };
}
