/** What an editor shows for the built package. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import ts from "typescript";
import { expect, test } from "vitest";
import manifest from "../package.json";

const PACKAGE = join(import.meta.dirname, "..");

function undocumented(): string[] {
  const files = Object.values(manifest.exports)
    .flatMap((entry) => [entry.types, entry.node?.types])
    .flatMap((path) => (path ? join(PACKAGE, path) : []));
  const program = ts.createProgram(files, {
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.NodeNext,
    types: [],
  });
  const checker = program.getTypeChecker();
  const missing = new Set<string>();
  function check(symbol: ts.Symbol, name: string): void {
    const [node] = symbol.declarations;
    const file = relative(PACKAGE, node.getSourceFile().fileName);
    const isHidden =
      ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier ||
      symbol.getJsDocTags(checker).some((tag) => tag.name === "internal");
    if (isHidden || !file.startsWith("dist")) return;
    const text = ts.displayPartsToString(symbol.getDocumentationComment(checker));
    if (!text) missing.add(`${file}: ${name}`);
    // The source text includes `@throws` tags and the names in `{@link}`.
    const comments = ts.getJSDocCommentsAndTags(node).map((comment) => comment.getText().replace(/\s*\n\s*\*/g, ""));
    if (/\b(throws|rejects|and) as (`|\{@link)|throws as\b/i.test(comments.join(" ")))
      missing.add(`${file}: ${name} refers elsewhere for its errors`);
  }
  for (const file of files) {
    for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      check(symbol, exported.name);
      if (!(symbol.flags & ts.SymbolFlags.Class)) continue;
      for (const member of checker.getDeclaredTypeOfSymbol(symbol).getProperties()) {
        const isMethod = member.flags & ts.SymbolFlags.Method && /^[a-z]/.test(member.name);
        if (isMethod) check(member, `${member.declarations[0].parent.name?.text}.${member.name}`);
      }
    }
  }
  return [...missing].sort();
}

test("every export, and every method of an exported class, has its own doc comment", () => {
  expect(undocumented()).toEqual([]);
});

test("every declaration map leads to a file that the package ships", () => {
  const maps = readdirSync(join(PACKAGE, "dist"), { recursive: true }).filter((name) => name.endsWith(".d.ts.map"));
  expect(maps.length).toBeGreaterThan(100);
  const sources = maps.flatMap((name) => {
    const path = join(PACKAGE, "dist", name);
    return JSON.parse(readFileSync(path, "utf8")).sources.map((source) => join(dirname(path), source));
  });
  const isShipped = (path) => existsSync(path) && manifest.files.includes(relative(PACKAGE, path).split(/[\\/]/)[0]);
  expect(sources.filter((path) => !isShipped(path))).toEqual([]);
});
