/** Recognises the tool that wrote each file of an import, because links and line ends mean different things in each. */
import type { Dialect } from "../markdown/read.js";
import { notionId } from "./notion.js";
import { folded, folderOf, HIDDEN, nameOf } from "./paths.js";
import type { SourceFile } from "./sources.js";

export interface Origin {
  /** `export` is this wiki's own export. */
  tool: Dialect | "github" | "export";
  /** The folder that the paths in wikilinks start from. */
  root: string;
  keepsLines: boolean;
  /** Whether only the wikilinks in the text suggest a vault. */
  isGuessed?: boolean;
}

const VAULT = /^(?:(.*)\/)?\.obsidian\//;
const MAX_SETTINGS_BYTES = 1 << 20;

const SAMPLE_FILES = 50;
const SAMPLE_BYTES = 64 << 10;

const isWithin = (path: string, folder: string): boolean => !folder || path.startsWith(`${folder}/`);

/** A GitHub wiki has a `Home.md`, and writes each space in a page's name as a hyphen. */
function isGithubWiki(root: string, paths: string[], hasEmbeds: boolean): boolean {
  const pages = paths.filter((path) => isWithin(path, root) && path.endsWith(".md")).map(nameOf);
  const isMarked = root.endsWith(".wiki") || pages.some((name) => /^_(Sidebar|Footer)\.md$/.test(name));
  return isMarked || (!hasEmbeds && !root.includes("/") && !pages.some((name) => name.includes(" ")));
}

async function hasStrictLines(settings: SourceFile | undefined): Promise<boolean> {
  if (!settings || settings.size > MAX_SETTINGS_BYTES) return false;
  const [read] = await Promise.allSettled([settings.read()]);
  // Obsidian too uses its defaults if it cannot read its settings.
  return read.status === "fulfilled" && /"strictLineBreaks"\s*:\s*true/.test(new TextDecoder().decode(read.value));
}

/** The wikilinks of the first pages that name one of `files`. A copy of a vault often lacks its hidden settings folder. */
async function sampleWikiLinks(files: readonly SourceFile[]): Promise<string[]> {
  const names = new Set(files.map(({ path }) => folded(nameOf(path)).replace(/\.md$/, "")));
  const pages = files.filter(({ path, size }) => path.endsWith(".md") && size <= SAMPLE_BYTES && !HIDDEN.test(path));
  // A file that cannot be read is reported when it is imported.
  const read = await Promise.allSettled(pages.slice(0, SAMPLE_FILES).map((page) => page.read()));
  const text = read.map((it) => (it.status === "fulfilled" ? new TextDecoder().decode(it.value) : "")).join("\n");
  const links = [...text.matchAll(/!?\[\[([^[\]|#\n\\]+)/g)];
  return links.filter(([, name = ""]) => names.has(folded(nameOf(name)))).map(([link]) => link);
}

/** `exports` are the folders that have a manifest. */
export async function findOrigins(files: readonly SourceFile[], exports: string[]): Promise<(path: string) => Origin> {
  const paths = files.map(({ path }) => path);
  const origins: Origin[] = exports.map((root) => ({ tool: "export", root, keepsLines: false }));
  const isKnown = (path: string): boolean => origins.some(({ root }) => isWithin(path, root));
  for (const root of new Set(paths.flatMap((path) => (VAULT.test(path) ? (VAULT.exec(path)?.[1] ?? "") : [])))) {
    const settings = files.find(({ path }) => path === `${root && `${root}/`}.obsidian/app.json`);
    origins.push({ tool: "obsidian", root, keepsLines: !(await hasStrictLines(settings)) });
  }
  const links = await sampleWikiLinks(files.filter(({ path }) => !isKnown(path)));
  const hasEmbeds = links.some((link) => link.startsWith("!"));
  for (const path of paths.filter((path) => /^(Home|_Sidebar|_Footer)\.md$/.test(nameOf(path)))) {
    const root = folderOf(path);
    if (!isKnown(path) && isGithubWiki(root, paths, hasEmbeds))
      origins.push({ tool: "github", root, keepsLines: false });
  }
  origins.sort((left, right) => right.root.length - left.root.length);
  const top = paths[0]?.split("/")[0] ?? "";
  const root = paths.every((path) => isWithin(path, top)) ? top : "";
  return (path) => {
    const known = origins.find(({ root }) => isWithin(path, root));
    if (known && (known.tool !== "github" || !notionId(path))) return known;
    if (notionId(path)) return { tool: "notion", root, keepsLines: true };
    return { tool: links.length > 0 ? "obsidian" : "markdown", root, keepsLines: false, isGuessed: true };
  };
}
