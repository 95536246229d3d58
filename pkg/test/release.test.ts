import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

const PACKAGE = join(import.meta.dirname, "..");
const FIXTURES = join(PACKAGE, "../fixtures");

const options = { cwd: PACKAGE, encoding: "utf8", maxBuffer: 1 << 26 } as const;

describe.each(readdirSync(FIXTURES).filter((name) => !name.endsWith(".md")))("release %s", (release) => {
  const read = (path: string) => readFileSync(join(FIXTURES, release, path), "utf8");

  const audits = readdirSync(join(FIXTURES, release, "audits")).filter((name) => name.endsWith(".audit"));
  test.each(audits)("%s gets the same report", (name) => {
    const file = join(FIXTURES, release, "audits", name);
    const { stdout, status } = spawnSync(process.execPath, ["bin/remuda.mjs", "audit", file, "--json"], {
      cwd: PACKAGE,
    });
    const expected = JSON.parse(read(`audits/${name}.json`));
    // A report names the version that made it.
    if (expected.tool) expected.tool.version = JSON.parse(readFileSync(join(PACKAGE, "package.json"), "utf8")).version;
    expect(JSON.parse(String(stdout))).toMatchObject(expected);
    // Without a trust root, a consistent file is not verified.
    expect(status).toBe(expected.verdict === "consistent" ? 4 : 1);
  });

  const folder = join(FIXTURES, release, "exports");
  const exports = existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith(".export")) : [];
  test.each(exports)("%s opens with the same entries, documents and files", (name) => {
    const { keys, entries: stored, report } = JSON.parse(read(`exports/${name}.json`));
    // Release 0.6.0 counted a packed record as one entry, with a line for each payload.
    const entries = stored
      .flatMap((entry) => entry.text.split("\n").map((text) => ({ ...entry, text })))
      .map((entry, index) => ({ ...entry, number: index + 1 }));
    const args = ["bin/remuda.mjs", "audit", join(folder, name), ...keys, "--json"];
    const lines = String(spawnSync(process.execPath, args, options).stdout)
      .trim()
      .split("\n");
    // A member's export of release 0.6.0 lacks the owner's signature of the rights.
    const isUnsigned = keys.includes("--authority") && !read(`exports/${name}`).includes("termsSignature");
    const result = isUnsigned ? "incomplete" : "verified";
    // The other fields are prose, which may change.
    const { subject, lanes, period, files } = report;
    // Only a complete file vouches that a text has all its edits.
    const documents = report.documents.map((it) => ({ ...it, isWhole: it.isWhole && !isUnsigned }));
    const facts = { result, entries: entries.length, subject, lanes, period, documents, files };
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([...entries, facts]);
  });

  if (!exports.includes("recovered.export")) return;
  // The comparison relies on the predecessors in the owner's signed terms.
  test("a recovered stream's export continues the earlier one", () => {
    const { keys } = JSON.parse(read("exports/recovered.export.json"));
    const files = ["team.export", "recovered.export"].map((name) => join(folder, name));
    const output = execFileSync(process.execPath, ["bin/remuda.mjs", "audit", ...files, ...keys, "--json"], options);
    const report = JSON.parse(output.trim().split("\n").at(-1));
    expect(report).toMatchObject({ result: "verified", comparisons: [{ result: "continues" }] });
  });
});
