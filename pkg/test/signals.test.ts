/** Whatever the package is asked for and has to be waited for can be given up, by an `AbortSignal`. */
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { expect, test } from "vitest";
import { entries } from "./entries.js";

const root = fileURLToPath(new URL("..", import.meta.url));

/** What ends by other means: an iterator by the signal that it was made with, and an end at once. */
const ENDS = new Set(["next", "return", "close", "kill", "stop"]);

/** A promise, or what makes many. */
function isAwaited(type: ts.Type): boolean {
  return /^(Promise|Async(Iterable)?(Iterator|Generator)?)$/.test(type.symbol?.name ?? "");
}

test("every method takes an AbortSignal", () => {
  // A test ends with its runner.
  const files = Object.entries(entries()).filter(([name]) => !name.startsWith("remuda/testing"));
  const { config } = ts.readConfigFile(`${root}/tsconfig.json`, ts.sys.readFile) as { config: unknown };
  const { options } = ts.parseJsonConfigFileContent(config, ts.sys, root);
  const program = ts.createProgram(files.map(([, file]) => file), options);
  const checker = program.getTypeChecker();
  const seen = new Set<string>();
  const without = new Set<string>();

  function look(name: string, type: ts.Type, at: ts.Node): void {
    for (const signature of type.getCallSignatures()) {
      if (!isAwaited(signature.getReturnType())) continue;
      seen.add(name);
      const takes = signature.parameters.some((parameter) => {
        const given = checker.getNonNullableType(checker.getTypeOfSymbolAtLocation(parameter, at));
        return checker.getPropertyOfType(given, "signal") !== undefined;
      });
      if (!takes) without.add(name);
    }
  }

  for (const [, file] of files) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file)!)!;
    for (const exported of checker.getExportsOfModule(module)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      // A class is exported as a type alone where only the package makes its objects.
      if (symbol.flags & ts.SymbolFlags.Class) {
        for (const member of checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(symbol))) {
          const declared = member.valueDeclaration;
          if (!declared || !declared.getSourceFile().fileName.startsWith(root) || !/^\w+$/.test(member.name) || ENDS.has(member.name)) continue;
          if (ts.getCombinedModifierFlags(declared) & (ts.ModifierFlags.Private | ts.ModifierFlags.Protected)) continue;
          if (ts.getJSDocTags(declared).some(({ tagName }) => tagName.text === "internal")) continue;
          look(`${symbol.name}.${member.name}`, checker.getTypeOfSymbolAtLocation(member, declared), declared);
        }
      } else if (symbol.valueDeclaration) {
        look(symbol.name, checker.getTypeOfSymbolAtLocation(symbol, symbol.valueDeclaration), symbol.valueDeclaration);
      }
    }
  }
  expect(seen.size).toBeGreaterThan(50);
  expect([...without]).toEqual([]);
});
