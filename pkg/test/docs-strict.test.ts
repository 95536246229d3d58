import { join } from "node:path";
import ts from "typescript";
import { expect, test } from "vitest";
import { blocks } from "./blocks.js";

const PACKAGE = join(import.meta.dirname, "..");
const KNOWN = 'declare const remuda: import("remuda").Remuda;';

test("the manual's programs with messages pass a strict type check against the built package", () => {
  const found = blocks().filter(({ language, code }) => language === "js" && /await \w+\.messages\("/.test(code));
  expect(found.length).toBeGreaterThan(5);
  const files = new Map(found.map(({ name, code }) => [join(PACKAGE, `${name}.mjs`), code]));
  files.set(join(PACKAGE, "known.d.ts"), KNOWN);
  const options: ts.CompilerOptions = {
    ...{ target: ts.ScriptTarget.ESNext, module: ts.ModuleKind.NodeNext, types: ["node"], skipLibCheck: true },
    ...{ strict: true, allowJs: true, checkJs: true, noEmit: true },
  };
  const host = ts.createCompilerHost(options);
  const { readFile } = host;
  host.readFile = (name) => files.get(name) ?? readFile(name);
  const program = ts.createProgram([...files.keys()], options, host);
  const errors = [...files.keys()].flatMap((name) => program.getSemanticDiagnostics(program.getSourceFile(name)));
  expect(ts.formatDiagnostics(errors, host)).toBe("");
});
