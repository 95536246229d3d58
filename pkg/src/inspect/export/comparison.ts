/** Puts the outcome of a comparison into words. */
import type { ChainFile } from "./chain.js";
import { damageSentence, unendedSentence } from "./damage.js";
import type { Difference, Link, Obstacle } from "./events.js";
import { type FileName, subject } from "./file-names.js";
import { copyOf } from "./format.js";
import type { ExportComparison } from "./types.js";
import { count, isoDate, present, time } from "./words.js";

export function obstacleText(obstacle: Obstacle, earlier: FileName, later: FileName): string {
  const [old, now] = [earlier.shown, later.shown];
  return {
    damaged: `${subject(earlier)} is damaged, or is no export or recording. Audit it alone to see why.`,
    unended: `${subject(earlier)} is intact. Its comparison needs an export that lacks its end.`,
    untrusted: `${subject(earlier)} was not compared, because ${now} does not match your keys.`,
    "other-stream": `${subject(earlier)} is of another stream, and ${now} does not name that stream as its original.`,
    "other-signer": `${subject(earlier)} has signatures that the provider key of ${now} did not make.`,
    "recorded-original": `The log was copied after ${old} was recorded. Only an export can be compared with a copy.`,
    "nothing-shared": `${subject(earlier)} and ${now} have no records of the same lanes. Ask for an export of those lanes.`,
    quiet: `${subject(earlier)} has no record in the lanes that it shares with ${now}, so it confirms nothing. Add an older export of those lanes.`,
    "no-originals": `The log was copied since, and ${old} has no entry to find in the copy. Add an older export.`,
    gap: `There is a gap between ${old} and ${now}. Add the missing exports, or ask for one that is made with --after ${old}.`,
    "expired-gap": `There is a gap between ${old} and ${now}. Those records have expired, or were left out.`,
    unjoined: `${subject(later)} lacks the last record of a lane of ${old}, so no signature joins them. Ask for an export of the same lanes that is made with --after ${old}.`,
    "ends-earlier": `${subject(later)} ends before ${old} does. Either the files are in the wrong order, or the log has lost its end.`,
    "partial-copy": `The log was copied after ${old}, and ${now} lacks a part of the copy. Add the first export of the copy, or ask for one that is made with --after ${old}.`,
    "expired-original": `Entries of ${old} had expired before the log was copied for ${now}.`,
    unreadable: `${subject(earlier)} or ${now} lacks the key or the certificate of a copied entry.`,
    split: `${subject(later)} has a large edit of ${old} in other parts. Compare the texts of the documents.`,
  }[obstacle];
}

type Wording = Omit<ExportComparison, "erased">;

/** `erased` counts the entries of the earlier file that were erased since. */
export function comparisonOf(link: Link, earlier: ChainFile, later: ChainFile, erased: number): Wording {
  const { outcome } = link;
  const named = { result: outcome.result, file: earlier.name, comparedWith: later.name };
  if (outcome.result === "differs") return { ...named, ...differenceOf(outcome, earlier, later) };
  if (outcome.result === "incomparable")
    return { ...named, text: obstructionOf(outcome.obstacle, link, earlier, later) };
  const { sinceMs, madeMs, isPartial, late } = outcome;
  const sentences = present(
    `${subject(later)} continues ${earlier.shown}, which confirms the log up to ${time(sinceMs)}.`,
    madeMs !== null && `That file was made only at ${time(madeMs)}, so it cannot show a change before then.`,
    erased > 0 && `The owner has erased ${count(erased)} of that file since.`,
    isCopy(earlier, later) &&
      `The copies have the content, the authors and the order of that file's ${erased > 0 ? "other " : ""}entries.`,
    late > 0 &&
      `That file lacks ${count(late)} with a signed date in its period. Authors can send entries late, and the owner can add them to a copy.`,
    isPartial && "The files cover different lanes or periods, and only their common part is confirmed.",
  );
  return {
    ...named,
    text: sentences.join(" "),
    through: isoDate(sinceMs),
    since: isoDate(madeMs ?? sinceMs),
    isPartial,
  };
}

function obstructionOf(obstacle: Obstacle, link: Link, earlier: ChainFile, later: ChainFile): string {
  const { damage, isUnended, isBlamed } = link;
  if (damage) return damageSentence(earlier, damage, earlier.catalog?.entries ?? 0);
  if (isUnended) return unendedSentence(earlier);
  if (obstacle === "damaged") return `${subject(earlier)} is intact. Its comparison needs a file that is damaged.`;
  if (obstacle === "nothing-shared" && !isBlamed)
    return `${subject(earlier)} is of other lanes than ${later.shown}. Audit it by itself.`;
  return obstacleText(obstacle, earlier, later);
}

const isCopy = ({ catalog: old }: ChainFile, { catalog: now }: ChainFile): boolean =>
  old !== undefined && now !== undefined && old.header.streamId !== now.header.streamId;

function differenceOf(
  found: Difference,
  earlier: ChainFile,
  later: ChainFile,
): Pick<Wording, "text" | "entry" | "earlierEntry"> {
  const old = found.earlier === null ? undefined : earlier.catalog?.describe(found.earlier, later.catalog, found.later);
  const now = found.later === null ? undefined : later.catalog?.describe(found.later, earlier.catalog, found.earlier);
  const isSigned = found.fork !== null || found.atMs !== null;
  const isRestored = later.catalog && copyOf(later.catalog.header)?.isRestored;
  const first = "The first entry that differs is entry";
  const sentences = present(
    `${subject(later)} differs from ${earlier.shown}.`,
    old && `${first} ${old.number} of ${earlier.shown} (${old.text}).`,
    old &&
      (now ? `In its place, ${later.shown} has entry ${now.number} (${now.text}).` : `${subject(later)} lacks it.`),
    !old && now && `${first} ${now.number} of ${later.shown} (${now.text}). The earlier history does not have it.`,
    !old && now && !isSigned && "It was added later under an earlier date, or the provider's clock was set back.",
    isSigned &&
      `The provider has signed two histories${found.fork ? ` (${found.fork})` : ""}. Keep both files as evidence.`,
    !old && !now && found.atMs !== null && `They differ by ${time(found.atMs)}.`,
    !old &&
      !now &&
      !found.hasDamage &&
      "No entry that both files show differs. An export of more lanes or of the whole period may name one.",
    isCopy(earlier, later) && isRestored !== false && "It may have been lost in a restore.",
  );
  return { text: sentences.join(" "), ...(now && { entry: now.number }), ...(old && { earlierEntry: old.number }) };
}
