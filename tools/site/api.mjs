// @ts-check
// Writes the API reference as Markdown, with one page for each entry point.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Application, Converter, ReflectionKind } from "typedoc";

/** Each entry point's import path, by the name of its source file. @type {(folder: string) => Map<string, string>} */
function entryPoints(folder) {
  /** @type {{ exports: Record<string, { types?: string }> }} */
  const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const entries = new Map();
  for (const [path, { types }] of Object.entries(manifest.exports))
    if (types) entries.set(types.replace(/^\.\/dist\/(.*)\.d\.ts$/, "$1"), `remuda${path.slice(1)}`);
  return entries;
}

/** @type {(folder: string, out: string) => Promise<void>} */
export async function writeReference(folder, out) {
  const entries = entryPoints(folder);
  const options = {
    name: "API reference",
    entryPoints: [...entries.keys()].map((name) => join(folder, "src", `${name}.ts`)),
    tsconfig: join(folder, "tsconfig.json"),
    out,
    readme: "none",
    excludeInternal: true,
    excludeExternals: true,
    disableSources: true,
    // `npm run check` reports type errors.
    skipErrorChecking: true,
    validation: { notExported: false },
    plugin: ["typedoc-plugin-markdown"],
    router: "module",
    entryFileName: "index",
    flattenOutputFiles: true,
    hidePageHeader: true,
    hideBreadcrumbs: true,
    sanitizeComments: true,
    // TypeDoc numbers equal headings differently from VitePress, so its links need anchors of their own.
    useHTMLAnchors: true,
    anchorPrefix: "api-",
    parametersFormat: "table",
  };
  const typedoc = await Application.bootstrapWithPlugins(options);
  typedoc.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.getChildrenByKind(ReflectionKind.Module))
      module.name = entries.get(module.name) ?? entries.get(`${module.name}/index`) ?? module.name;
  });
  const project = await typedoc.convert();
  if (project) {
    typedoc.validate(project);
    await typedoc.generateOutputs(project);
  }
  if (!project || typedoc.logger.hasErrors() || typedoc.logger.hasWarnings())
    throw new Error("The API reference has the problems above.");
}
