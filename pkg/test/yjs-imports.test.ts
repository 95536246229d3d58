import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const FOLDER = new URL("../src/yjs/", import.meta.url);

function importsOf(file: string): string[] {
  const names = readFileSync(new URL(file, FOLDER), "utf8").matchAll(/(?:from |import\()"\.\/([\w-]+)\.js"/g);
  return [...names].map(([, name]) => `${name}.ts`);
}

test("the modules of documents have no import cycle, types included", () => {
  const left = new Map(readdirSync(FOLDER).map((file) => [file, importsOf(file)]));
  expect(left.get("provider.ts")).toContain("document.ts");
  // Removing the modules that import none of the others leaves only cycles and their importers.
  for (let before = 0; before !== left.size; ) {
    before = left.size;
    for (const [file, imports] of left) if (!imports.some((name) => left.has(name))) left.delete(file);
  }
  expect([...left.keys()]).toEqual([]);
});
