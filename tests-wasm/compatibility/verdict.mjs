// @ts-check
// Decides whether the programs that failed were allowed to fail.

/** @typedef {{ program: string, passed: boolean }} Result */
/** @typedef {{ program: string, entry: string }} Break */

/** The rows of `breaks.tsv`. @type {(table: string) => Break[]} */
export function readBreaks(table) {
  const rows = table.split("\n").filter((line) => line && !line.startsWith("#"));
  return rows.map((row) => {
    const [program = "", entry = ""] = row.split("\t");
    return { program, entry };
  });
}

/** @type {(changelog: string) => string[]} */
function newestEntries(changelog) {
  const [, newest = ""] = changelog.split(/^## /m);
  return newest.match(/(?<=^- ).+/gm) ?? [];
}

/**
 * Returns one message for each fault. After a run of only some programs, a row without a result is no fault.
 * @type {(run: { results: Result[], breaks: Break[], changelog: string, isPartial?: boolean }) => string[]}
 */
export function findFaults({ results, breaks, changelog, isPartial = false }) {
  const entries = newestEntries(changelog);
  const faults = [];
  for (const { program, passed } of results) {
    const isListed = breaks.some((row) => row.program === program);
    if (!passed && !isListed) faults.push(`"${program}" fails. Fix the package, or list the program in breaks.tsv.`);
    if (passed && isListed) faults.push(`"${program}" passes. Remove it from breaks.tsv.`);
  }
  for (const { program, entry } of breaks) {
    if (!isPartial && !results.some((result) => result.program === program))
      faults.push(`"${program}" is no program of the last release. Remove it from breaks.tsv.`);
    if (!entries.includes(entry))
      faults.push(`"${program}" must quote a whole entry of the changelog's newest section in breaks.tsv.`);
  }
  return faults;
}
