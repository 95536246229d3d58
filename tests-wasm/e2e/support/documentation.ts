/** The code blocks of the package's documentation as modules that a page can import, each as it stands. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import type { Block } from "../../../pkg/test/blocks.js";
import { blocks, guides } from "../../../pkg/test/blocks.js";
import { ROOT } from "./root.js";

const FOLDER = join(ROOT, "tests-wasm/e2e/pages/blocks");

/** What blocks name by `new URL`, and a reader has: the client's worker, and what an application's own worker calls. */
const FILES = {
  "worker.js": 'import "remuda/worker";\n',
  "supplied.js": `
    const decrypt = (text, state) => ({ state, text });
    Object.assign(self, { decrypt, encrypt: (data, state) => ({ state, data }), isCertified: () => true });
  `,
};

/** These pages hold whole programs, which other test files and the `pack` suite run. */
const PROGRAMS = /^(README|docs\/\w+\/(admin|authors|bps|migration|paid-feeds|secrets|topics-backend|watchtower))\.md|^docs\/(build\/yjs|start\/install)\.md-2$/;
const fragments = blocks().filter(({ name }) => !PROGRAMS.test(name) && !guides().some((page) => name.startsWith(page)));

export const scripts: readonly Block[] = fragments.filter(({ language }) => language !== "sh");

/** What a block is called as a module: `docs/build/yjs.md-1` is `docs-yjs-1`. */
export const moduleOf = (name: string): string => name.replace(/\/\w+\//, "-").replace(".md", "");

/** Writes them where the tests' pages are built from. */
export function writeBlocks(): void {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER);
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(FOLDER, name), text);
  for (const { name, code } of scripts) {
    // One that says what it is called is a worker, whose application supplies the rest.
    const [, file] = /^\/\/ (\S+\.worker\.js)\n/.exec(code) ?? [];
    if (file) writeFileSync(join(FOLDER, file), `import "./supplied.js";\n${code}`);
    else writeFileSync(join(FOLDER, `${moduleOf(name)}.ts`), `${code}\nexport { ${declared(code).join(", ")} };\n`);
  }
}

/** The names that a block declares: what it made is looked at through them. */
function declared(code: string): string[] {
  const names = (name: ts.BindingName): string[] =>
    ts.isIdentifier(name) ? [name.text] : name.elements.flatMap((element) => (ts.isBindingElement(element) ? names(element.name) : []));
  return ts.createSourceFile("block.ts", code, ts.ScriptTarget.ESNext).statements.flatMap((statement) => {
    if (ts.isFunctionDeclaration(statement) && statement.name) return [statement.name.text];
    return ts.isVariableStatement(statement) ? statement.declarationList.declarations.flatMap(({ name }) => names(name)) : [];
  });
}
