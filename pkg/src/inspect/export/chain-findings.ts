/** The sentences of a report about its files: which are damaged, and where their chain breaks. */
import type { ChainFile, ChainLink } from "./chain.js";
import { damageSentence, unendedSentence } from "./damage.js";
import type { ChainStart, Obstacle } from "./events.js";
import { subject } from "./file-names.js";
import type { Findings } from "./findings.js";
import type { ExportComparison, ExportReport } from "./types.js";
import { count, listed, present, time } from "./words.js";

/** These follow from the problem of one file, which has its own sentence. */
const FLAWS: Obstacle[] = ["damaged", "unended", "untrusted"];

export type Confirmation = ExportComparison & { sinceMs: number; throughMs: number };

/** The comparison with the audited export that confirms most. */
export function confirmation({ links, file }: Findings): Confirmation | undefined {
  const direct = links.filter(({ later }) => later === file).map(({ comparison }) => comparison);
  const dated = direct.flatMap((it) =>
    it.since && it.through ? { ...it, sinceMs: Date.parse(it.since), throughMs: Date.parse(it.through) } : [],
  );
  return dated.sort((a, b) => Number(a.isPartial) - Number(b.isPartial) || b.throughMs - a.throughMs)[0];
}

/** The damage of the audited export. A file of another signer is not damaged. */
export function ownDamage({ fault, shortfalls }: Findings): string | null {
  if (fault && fault !== "trust") return fault;
  return shortfalls.includes("cut") ? "cut" : null;
}

interface Damaged {
  file: ChainFile;
  damage: string;
  entries: number | undefined;
}

function damagedFiles(findings: Findings): Damaged[] {
  const { links, file, entries, fault } = findings;
  const own = ownDamage(findings);
  const earlier = links.flatMap((it) =>
    it.damage ? { file: it.file, damage: it.damage, entries: it.file.catalog?.entries ?? 0 } : [],
  );
  // The entries of another signer are not read.
  return own ? [...earlier, { file, damage: own, entries: fault ? undefined : entries }] : earlier;
}

const unendedFiles = ({ links }: Findings): ChainFile[] => links.filter((it) => it.isUnended).map((it) => it.file);

const breaks = ({ links }: Findings): ChainLink[] => links.filter(({ isBlamed }) => isBlamed);

/** The files that the problems are about, from the first to the last. */
export function blamedFiles(findings: Findings): string[] {
  const { links, file, ownResult } = findings;
  const blamed = new Set([
    ...damagedFiles(findings).map((it) => it.file),
    ...unendedFiles(findings),
    ...breaks(findings).flatMap((it) => [it.file, it.later]),
    ...(ownResult === "violations" || ownResult === "incomplete" ? [file] : []),
  ]);
  return [...links.map((it) => it.file), file].filter((it) => blamed.has(it)).map(({ name }) => name);
}

/** The headline's words for the worst problem of the files, if they have one that fits the result. */
export function chainHeadline(findings: Findings): string | undefined {
  const fork = breaks(findings).find(({ outcome }) => outcome.result === "differs");
  if (fork) return `${fork.later.shown} differs from ${fork.file.shown}`;
  if (findings.fault === "trust") return undefined;
  const damaged = damagedFiles(findings).map(({ file }) => file.shown);
  if (damaged.length > 0) return `${listed(damaged, String)} ${damaged.length > 1 ? "are" : "is"} damaged`;
  const unended = unendedFiles(findings).map(({ shown }) => shown);
  if (unended.length > 0) return `the end of ${listed(unended, String)} is missing`;
  const [first] = breaks(findings);
  if (!first || findings.ownResult === "incomplete") return undefined;
  const isGap = first.outcome.result === "incomparable" && first.outcome.obstacle.endsWith("gap");
  if (isGap) return `there is a gap between ${first.file.shown} and ${first.later.shown}`;
  return `${first.later.shown} cannot be compared with ${first.file.shown}`;
}

export function chainProblems(findings: Findings): string[] {
  const damage = damagedFiles(findings).map(({ file, damage, entries }) => damageSentence(file, damage, entries));
  return [...damage, ...unendedFiles(findings).map(unendedSentence), ...comparisonTexts(breaks(findings))];
}

/** An intact export keeps its own verdict beside the problems of other files. */
export function chainNotices(findings: Findings): string[] {
  const { links, file, result, ownResult, entries, chainStart } = findings;
  const aside = links.filter(({ isBlamed, outcome }) => {
    return !isBlamed && outcome.result === "incomparable" && !FLAWS.includes(outcome.obstacle);
  });
  const isSound = ownResult === "verified" && result !== "verified" && !blamedFiles(findings).includes(file.name);
  return present(
    isSound && `${subject(file)} itself is verified, with ${count(entries)}.`,
    ...(confirmation(findings) ? comparisonTexts(aside) : []),
    chainStart && !links.some(hasProblem) && lackingStartNotice(chainStart),
  );
}

export const hasProblem = ({ isBlamed, damage, isUnended }: ChainLink): boolean =>
  isBlamed || damage !== null || isUnended;

const lackingStart = ({ isPartial }: ChainStart): string => `the start of ${isPartial ? "some lanes" : "the log"}`;

function lackingStartNotice(start: ChainStart): string {
  const before = start.atMs > 0 ? ` before ${time(start.atMs)}` : "";
  return `The chain lacks ${lackingStart(start)}${before}. To audit those entries, add the exports that have them.`;
}

/** The headline's words for a chain that is longer than one comparison, or that starts after the log does. */
export function chainText(findings: Findings): string | undefined {
  if (findings.chainStart) return `but the chain lacks ${lackingStart(findings.chainStart)}`;
  const length = chainLength(findings);
  return length > 2 ? `in a chain of ${length} exports` : undefined;
}

/** Recordings with the same obstacle share a sentence, because a folder can have hundreds. */
function comparisonTexts(links: ChainLink[]): string[] {
  const groups = new Map<unknown, ChainLink[]>();
  for (const link of links) {
    const key = !link.file.isExport && link.outcome.result === "incomparable" ? link.outcome.obstacle : link;
    groups.set(key, [...(groups.get(key) ?? []), link]);
  }
  return [...groups.values()].map((group) => {
    const { comparison } = group.at(-1) as ChainLink;
    const others = group.slice(0, -1).map(({ file }) => file.shown);
    return others.length > 0 ? `${comparison.text} The same holds for ${listed(others, String)}.` : comparison.text;
  });
}

/** The number of exports that continue each other up to the audited one. */
function chainLength({ links, file }: Findings): number {
  const joined = new Set([file]);
  for (const link of [...links].reverse())
    if (link.file.isExport && link.outcome.result === "continues" && joined.has(link.later)) joined.add(link.file);
  return joined.size;
}

function stateOf({ damage, isUnended, outcome, later }: ChainLink): string {
  if (damage) return "damaged";
  if (isUnended) return "its end is missing";
  if (outcome.result === "incomparable") return "intact, but no later file is shown to continue it";
  return `intact, and ${later.shown} ${outcome.result === "continues" ? "continues" : "differs from"} it`;
}

/** One row for each export of a chain, and one for all other files. */
export function chainRows(findings: Findings): ExportReport["checked"] {
  const { links, file } = findings;
  if (links.length === 0) return [];
  const exports = links.filter((it) => it.file.isExport).map((it) => `${subject(it.file)}: ${stateOf(it)}`);
  exports.push(`${subject(file)}: ${ownDamage(findings) ? "damaged" : "the export of this report"}`);
  const others = links.filter((it) => !it.file.isExport).map((it) => it.file.shown);
  const rows = exports.map((text, index): [string, string] => [`Export ${index + 1} of ${exports.length}`, text]);
  return others.length > 0 ? [...rows, ["Other files", listed(others, String)]] : rows;
}
