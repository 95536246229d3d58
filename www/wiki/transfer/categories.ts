/** Docusaurus names and orders a folder in its file `_category_.json` or `_category_.yml`. */
import { parse } from "yaml";
import { folderOf } from "./paths.js";
import type { Report } from "./report.js";
import type { SourceFile } from "./sources.js";

const CATEGORY = /\/_category_\.(json|ya?ml)$/;
const MAX_BYTES = 64 << 10;

export interface Category {
  path: string;
  label: string;
  position: number | undefined;
}

/** By folder. */
export async function readCategories(files: readonly SourceFile[], report: Report): Promise<Map<string, Category>> {
  const categories = new Map<string, Category>();
  for (const { path, read } of files.filter(({ path, size }) => CATEGORY.test(path) && size <= MAX_BYTES)) {
    try {
      // JSON is a part of YAML.
      const { label, position } = parse(new TextDecoder().decode(await read())) ?? {};
      categories.set(folderOf(path), {
        path,
        label: typeof label === "string" ? label : "",
        position: Number.isFinite(position) ? position : undefined,
      });
    } catch (error) {
      report.fail(path, error);
    }
  }
  return categories;
}
