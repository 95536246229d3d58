/** The code of the documentation. */
import { readFileSync, readdirSync } from "node:fs";

const ROOT = new URL("../", import.meta.url);

export interface Block {
  /** Its page, and its place among the blocks of that page that are code: `docs/yjs.md-1`. */
  name: string;
  language: "js" | "ts" | "sh";
  code: string;
}

/** Every block of the package's README and of its pages that somebody could run. */
export function blocks(): Block[] {
  const pages = ["README.md", ...readdirSync(new URL("docs", ROOT)).map((name) => `docs/${name}`)];
  return pages.flatMap((page) => {
    const text = readFileSync(new URL(page, ROOT), "utf8");
    return [...text.matchAll(/^```(js|ts|sh)\n(.*?)^```$/gms)].map(([, language, code], index) => {
      return { name: `${page}-${index + 1}`, language: language as Block["language"], code: code! };
    });
  });
}

/** The pages that the README lists as guides, such as `docs/roles.md`. The `pack` suite runs them from the tarballs. */
export function guides(): string[] {
  return readFileSync(new URL("README.md", ROOT), "utf8").match(/(?<=^\d+\. .*\()docs\/[\w-]+\.md/gm) ?? [];
}
