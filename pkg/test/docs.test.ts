import { fileURLToPath } from "node:url";
import ts from "typescript";
import { expect, test } from "vitest";
import { blocks } from "./blocks.js";
import { entries } from "./entries.js";

const at = (path: string) => fileURLToPath(new URL(`../${path}`, import.meta.url));

/** What a reader supplies: a name that is declared nowhere, and modules of other people. */
const SUPPLIED = new Set([2304, 2552, 18004]);
const NO_MODULE = 2307;

/** Names that go on from one block to the next. */
const KNOWN = `
import type { Remuda, Subscription, ConnectOptions } from "remuda";
declare global {
  const remuda: Remuda;
  const subscription: Subscription;
  const options: ConnectOptions;
  const process: { env: Record<string, string>; argv: string[] };
}
`;
/** What a bundler's file loader makes of it. */
const WASM = `declare module "*.wasm" { const address: string; export default address; }`;

test("every code block of the documentation is compiled against the package", () => {
  const found = blocks().filter(({ language }) => language !== "sh");
  expect(found.length).toBeGreaterThan(20);
  const files = new Map([[at("known.d.ts"), KNOWN], [at("wasm.d.ts"), WASM]]);
  for (const { name, code } of found) files.set(at(`${name}.ts`), `${code}\nexport {};\n`);
  const options: ts.CompilerOptions = {
    ...{ target: ts.ScriptTarget.ESNext, module: ts.ModuleKind.ESNext, moduleResolution: ts.ModuleResolutionKind.Bundler },
    ...{ lib: ["lib.esnext.d.ts", "lib.dom.d.ts", "lib.dom.iterable.d.ts"], types: [], noEmit: true, skipLibCheck: true, paths: Object.fromEntries(Object.entries(entries()).map(([name, file]) => [name, [file]])) },
  };
  const host = ts.createCompilerHost(options);
  const { getSourceFile, fileExists, readFile } = host;
  host.fileExists = (name) => files.has(name) || fileExists(name);
  host.readFile = (name) => files.get(name) ?? readFile(name);
  host.getSourceFile = (name, version, ...rest) => {
    const text = files.get(name);
    return text === undefined ? getSourceFile(name, version, ...rest) : ts.createSourceFile(name, text, version);
  };
  const program = ts.createProgram([...files.keys()], options, host);
  const wrong: string[] = [];
  for (const name of files.keys()) {
    const source = program.getSourceFile(name)!;
    for (const { code, start, messageText } of [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)]) {
      const text = ts.flattenDiagnosticMessageText(messageText, "\n");
      if (SUPPLIED.has(code) || (code === NO_MODULE && !text.includes("'remuda"))) continue;
      const { line } = source.getLineAndCharacterOfPosition(start ?? 0);
      wrong.push(`${name.slice(at("").length)}:${line + 1}: ${code}: ${text}`);
    }
  }
  expect(wrong).toEqual([]);
});
