// @ts-check
// Compiles the package as `tsc -p tsconfig.build.json --noCheck` does, and documents destructured exports.
//
// An entry exports its functions as `export const { connect } = clientApi(…)`, and tsc declares those without comments.
// Here each is declared as `ClientApi["connect"]`, with a copy of that member's comment.
// The change happens before the declarations are printed, so their maps stay valid.
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { resolvePlatforms } from "./platforms.mjs";

const { factory } = ts;

/** @type {(diagnostics: readonly ts.Diagnostic[]) => void} */
function exitOnErrors(diagnostics) {
  if (diagnostics.length === 0) return;
  const host = { getCanonicalFileName: String, getCurrentDirectory: () => process.cwd(), getNewLine: () => "\n" };
  console.error(ts.formatDiagnostics(diagnostics, host));
  process.exit(1);
}

const config = ts.getParsedCommandLineOfConfigFile(
  fileURLToPath(new URL("../tsconfig.build.json", import.meta.url)),
  { noCheck: true },
  { ...ts.sys, onUnRecoverableConfigFileDiagnostic: (diagnostic) => exitOnErrors([diagnostic]) },
);
if (!config) throw new Error("tsconfig.build.json cannot be read.");
const program = ts.createProgram(config.fileNames, config.options);
const checker = program.getTypeChecker();

/** The text of a node's doc comment, without its delimiters and asterisks. @type {(node: ts.Node) => string | undefined} */
const docComment = (node) =>
  ts
    .getJSDocCommentsAndTags(node)
    .filter(ts.isJSDoc)
    .at(-1)
    ?.getText()
    .slice(3, -2)
    .replace(/^ *\* ?/gm, "")
    .trim();

/** @type {(text: string) => ts.TypeNode} */
const literal = (text) => factory.createLiteralTypeNode(factory.createStringLiteral(text));

/**
 * Declares an exported constant with the doc comments of `documented`.
 * @type {(name: ts.BindingName, type: ts.TypeNode, documented: ts.Node[]) => ts.Statement}
 */
function declareConstant(name, type, documented) {
  const statement = factory.createVariableStatement(
    factory.createModifiersFromModifierFlags(ts.ModifierFlags.Export | ts.ModifierFlags.Ambient),
    factory.createVariableDeclarationList(
      [factory.createVariableDeclaration(name, undefined, type)],
      ts.NodeFlags.Const,
    ),
  );
  const text = documented.flatMap((node) => docComment(node) ?? []).join("\n\n");
  if (!text) return statement;
  const comment = `*\n${text.replace(/^/gm, " * ")}\n `;
  return ts.addSyntheticLeadingComment(statement, ts.SyntaxKind.MultiLineCommentTrivia, comment, true);
}

/** @type {(name: ts.BindingName, binding: ts.BindingElement) => ts.Statement} */
function declareMember(name, binding) {
  const key = (binding.propertyName ?? binding.name).getText();
  const entry = binding.getSourceFile().fileName;
  // An overloaded function takes its first comment. At a call, editors show the comment of the matching overload.
  const member = checker.getTypeAtLocation(binding.parent).getProperty(key)?.declarations?.[0];
  if (!member || !ts.isInterfaceDeclaration(member.parent))
    throw new Error(`${entry}: \`${key}\` must be destructured from an exported interface.`);

  const path = relative(dirname(entry), member.getSourceFile().fileName).replaceAll("\\", "/").replace(/\.ts$/, ".js");
  const api = factory.createImportTypeNode(
    literal(`./${path}`),
    undefined,
    factory.createIdentifier(member.parent.name.text),
  );
  // A comment on the whole statement applies to each function of that entry.
  const statement = binding.parent.parent.parent.parent;
  return declareConstant(name, factory.createIndexedAccessTypeNode(api, literal(key)), [member, statement]);
}

/**
 * Editors show no comment for `export * as name`, so it is declared as a constant.
 * A module that exports types stays a namespace, because a constant cannot hold them.
 * @type {(statement: ts.ExportDeclaration) => ts.Statement}
 */
function declareNamespace(statement) {
  const { exportClause: clause, moduleSpecifier: from } = statement;
  if (!clause || !ts.isNamespaceExport(clause) || !ts.isIdentifier(clause.name) || !from || !ts.isStringLiteral(from))
    return statement;
  const module = checker.getSymbolAtLocation(from);
  if (!module || checker.getExportsOfModule(module).some(({ flags }) => !(flags & ts.SymbolFlags.Variable)))
    return statement;
  const type = factory.createImportTypeNode(literal(from.text), undefined, undefined, undefined, true);
  return declareConstant(clause.name, type, [ts.getOriginalNode(statement)]);
}

/** @type {(statement: ts.Statement) => ts.Statement[]} */
function documentStatement(statement) {
  if (ts.isExportDeclaration(statement)) return [declareNamespace(statement)];
  if (!ts.isVariableStatement(statement)) return [statement];
  const { declarations } = statement.declarationList;
  const bindings = declarations.map(({ name }) => ts.getOriginalNode(name).parent);
  if (!bindings.every((node) => node && ts.isBindingElement(node))) return [statement];
  return declarations.map((declaration, index) =>
    declareMember(declaration.name, /** @type {ts.BindingElement} */ (bindings[index])),
  );
}

/** @type {ts.TransformerFactory<ts.SourceFile | ts.Bundle>} */
const documentExports = () => (file) =>
  ts.isSourceFile(file) ? factory.updateSourceFile(file, file.statements.flatMap(documentStatement)) : file;

exitOnErrors([...config.errors, ...program.getOptionsDiagnostics(), ...program.getSyntacticDiagnostics()]);
const dist = fileURLToPath(new URL("../dist", import.meta.url));
/** @type {Map<string, string>} */
const files = new Map();
/** @type {ts.WriteFileCallback} */
const collect = (path, text) => void files.set(relative(dist, path).replaceAll("\\", "/"), text);
exitOnErrors(program.emit(undefined, collect, undefined, false, { afterDeclarations: [documentExports] }).diagnostics);
for (const [path, text] of resolvePlatforms(files)) ts.sys.writeFile(join(dist, path), text);
