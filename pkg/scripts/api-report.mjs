// @ts-check
// Lists the public types of a built package: node api-report.mjs PACKAGE_FOLDER
//
// Each line is one fact: a path from an export, and one member of the type at that path.
// Adding a member or widening a type adds lines. Removing or narrowing one removes lines.
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import ts from "typescript";

const folder = resolve(process.argv[2] ?? ".");
/** @type {{ exports: Record<string, { types?: string, node?: { types: string } }> }} */
const manifest = JSON.parse(readFileSync(resolve(folder, "package.json"), "utf8"));

/** @type {Set<string>} */
const facts = new Set();
/** @type {Map<string, string>} */
const entries = new Map();
for (const [subpath, { types, node }] of Object.entries(manifest.exports)) {
  const name = subpath.replace(".", "remuda");
  facts.add(`entry ${name}`);
  if (types) entries.set(name, resolve(folder, types));
  if (node) entries.set(`${name}(node)`, resolve(folder, node.types));
}

const program = ts.createProgram([...entries.values()], {
  strict: true,
  target: ts.ScriptTarget.ESNext,
  module: ts.ModuleKind.NodeNext,
  types: [],
});
const checker = program.getTypeChecker();

/** @type {(symbol: ts.Symbol | undefined) => boolean} */
const isOurs = (symbol) =>
  symbol?.declarations?.some((node) => resolve(node.getSourceFile().fileName).startsWith(folder)) ?? false;

/** @type {(node: ts.Declaration) => boolean} */
const isInternal = (node) =>
  (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0 ||
  ts.getJSDocTags(node).some((tag) => tag.tagName.text === "internal");

/** The name of each exported declaration, in the first entry that exports it. @type {Map<ts.Symbol, string>} */
const exported = new Map();
for (const [entry, file] of entries) {
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (!module) throw new Error(`${file} does not exist. Build the package first.`);
  for (const symbol of checker.getExportsOfModule(module)) {
    const target = symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
    facts.add(`export ${entry}#${symbol.name}`);
    if (!exported.has(target)) exported.set(target, `${entry}#${symbol.name}`);
  }
}

/** @type {(path: string, type: ts.Type, parents: ts.Type[]) => void} */
function describe(path, type, parents) {
  /** @type {(suffix: string, child: ts.Type) => void} */
  const visit = (suffix, child) => describe(path + suffix, child, [...parents, type]);
  const symbol = type.aliasSymbol ?? type.getSymbol();
  const isObject = (type.flags & ts.TypeFlags.Object) !== 0;
  const isAnonymous = symbol?.name.startsWith("__") || (isObject && type.aliasSymbol);
  if (symbol && exported.has(symbol) && parents.length > 0) {
    facts.add(`${path}: ${symbol.name}`);
  } else if (parents.includes(type) || (isOurs(symbol) && parents.some((parent) => parent.getSymbol() === symbol))) {
    facts.add(`${path}: (recursive)`);
  } else if (type.isUnionOrIntersection()) {
    for (const member of type.types) visit("", member);
  } else if (!isObject) {
    facts.add(`${path}: ${type.flags & ts.TypeFlags.Instantiable ? "(generic)" : checker.typeToString(type)}`);
  } else if (isOurs(symbol) || isAnonymous) {
    describeMembers(path, type, visit);
  } else {
    facts.add(`${path}: ${symbol?.name ?? "tuple"}`);
    if (symbol?.name === "Uint8Array") return;
    const typeArguments = "target" in type ? checker.getTypeArguments(/** @type {ts.TypeReference} */ (type)) : [];
    for (const [index, argument] of typeArguments.entries()) visit(`<${index}>`, argument);
  }
}

/** @type {(path: string, type: ts.Type, visit: (suffix: string, child: ts.Type) => void) => void} */
function describeMembers(path, type, visit) {
  for (const member of type.getProperties()) {
    if (!isOurs(member) || member.name.startsWith("#") || member.declarations?.some(isInternal)) continue;
    visit(`.${checker.symbolToString(member)}`, checker.getTypeOfSymbol(member));
  }
  for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
    const declaration = signature.getDeclaration();
    if (!declaration || isInternal(declaration)) continue;
    const required = declaration.parameters.filter((parameter) => !checker.isOptionalParameter(parameter)).length;
    for (let count = required; count <= signature.parameters.length; count++)
      facts.add(`${path} takes ${count} arguments`);
    for (const [index, parameter] of signature.parameters.entries())
      visit(`(${index})`, checker.getTypeOfSymbol(parameter));
    visit("()", signature.getReturnType());
  }
}

for (const [symbol, name] of exported) {
  if (symbol.flags & ts.SymbolFlags.Type) describe(name, checker.getDeclaredTypeOfSymbol(symbol), []);
  if (symbol.flags & ts.SymbolFlags.Value) describe(`typeof ${name}`, checker.getTypeOfSymbol(symbol), []);
}
console.log([...facts].sort().join("\n"));
