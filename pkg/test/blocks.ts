/** The code of the documentation. */
import { readFileSync, readdirSync } from "node:fs";

const ROOT = new URL("../", import.meta.url);

export interface Block {
  /** Its page, and its place among the blocks of that page that are code: `docs/build/yjs.md-1`. */
  name: string;
  language: "js" | "ts" | "sh";
  code: string;
}

/** The pages of the manual, such as `docs/build/yjs.md`. */
export function manualPages(): string[] {
  const paths = readdirSync(new URL("docs", ROOT), { recursive: true, encoding: "utf8" });
  return paths
    .filter((path) => /\/.*\.md$/.test(path))
    .map((path) => `docs/${path}`)
    .sort();
}

/** The manual's prose, as realistic content for documents. */
export function manualTexts(): string[] {
  const pages = manualPages().filter((page) => !page.endsWith("/errors.md"));
  return pages.map((page) => readFileSync(new URL(page, ROOT), "utf8"));
}

/** Every block of the package's README and of its pages that somebody could run. */
export function blocks(): Block[] {
  const pages = ["README.md", ...manualPages()];
  return pages.flatMap((page) => {
    const text = readFileSync(new URL(page, ROOT), "utf8");
    return [...text.matchAll(/^```(js|ts|sh)\n(.*?)^```$/gms)].map(([, language, code], index) => {
      return { name: `${page}-${index + 1}`, language: language as Block["language"], code: code! };
    });
  });
}

/** The pages that install the tarballs and have a program's files. The `pack` suite runs them. */
export function guides(): string[] {
  const isGuide = (text: string): boolean => /^npm install \.\/remuda/m.test(text) && /^`\S+`:\n\n```/m.test(text);
  return manualPages().filter((page) => isGuide(readFileSync(new URL(page, ROOT), "utf8")));
}
