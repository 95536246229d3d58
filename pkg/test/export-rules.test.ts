/** The vectors of single rules and of chains in `spec/EXPORTS.md`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { auditExport, type ExportComparison, type ExportReport, type ExportTrust } from "../src/inspect.js";

interface Case extends Pick<ExportReport, "result" | "blamed"> {
  name: string;
  trust: ExportTrust;
  file: string;
  earlier: string[];
  links: ExportComparison["result"][];
  chainStart?: string;
  verdicts?: string[];
}

const VECTORS: { cases: Case[]; files: Record<string, string> } = JSON.parse(
  readFileSync(join(import.meta.dirname, "vectors/export-rules.json"), "utf8"),
);

const fileOf = (name: string): File => new File([Buffer.from(VECTORS.files[name], "hex")], name);

test.each(VECTORS.cases)("$name", async ({ trust, file, earlier, result, links, blamed, chainStart, verdicts }) => {
  const found: string[] = [];
  const report = await auditExport(fileOf(file), {
    trust,
    earlier: earlier.map(fileOf),
    onEntry: ({ authorship }) => found.push(authorship),
  });
  expect(report).toMatchObject({ result, blamed, comparisons: links.map((result) => ({ result })) });
  expect(report.problems.length === 0).toBe(result === "verified");
  expect(report.headline.includes("the chain lacks the start of")).toBe(chainStart !== undefined);
  const notices = result === "verified" ? report.notices.join("\n") : "";
  const shownStart = notices.match(/^The chain lacks the start of .* before (.*) UTC\./m)?.[1];
  expect(shownStart).toBe(chainStart?.slice(0, 19).replace("T", " "));
  if (verdicts) expect(found).toEqual(verdicts);
});
