/** Finds a page or file by the name in a wikilink, which can omit the folders. */
import { folded, folderOf, join, nameOf } from "./paths.js";

/** GitHub writes a space in a page's name as a hyphen, and a real hyphen as U+2010. */
const loose = (path: string): string => folded(path).replace(/[\s\u2010-]+/g, " ");

export class Names<T> {
  readonly #byName = new Map<string, { path: string; key: string; target: T }[]>();

  add(path: string, target: T): void {
    const key = loose(path);
    const known = this.#byName.get(nameOf(key)) ?? [];
    this.#byName.set(nameOf(key), known);
    known.push({ path: folded(path), key, target });
  }

  /** Prefers the exact spelling, then the path from `root`, then a file near `from`, then the shortest path. */
  find(name: string, from: string, root: string): T | undefined {
    const [folder, isRelative] = [folderOf(from), /^\.\.?\//.test(name)];
    const wanted = isRelative ? join(folder, name) : join(name);
    const [key, exact] = [loose(wanted), folded(wanted)];
    const [rooted, beside] = [loose(join(root, wanted)), loose(join(folder, wanted))];
    const [inRoot, inFolder] = [root && `${loose(root)}/`, folder && `${loose(folder)}/`];
    let best: { cost: number; target: T } | undefined;
    for (const entry of this.#byName.get(nameOf(key)) ?? []) {
      if (entry.key !== key && (isRelative || !entry.key.endsWith(`/${key}`))) continue;
      const flaws = [
        !entry.key.startsWith(inRoot),
        !entry.path.endsWith(exact),
        entry.key !== rooted,
        entry.key !== beside,
        !entry.key.startsWith(inFolder),
      ];
      const cost = flaws.reduce((sum, flaw) => sum * 2 + Number(flaw), 0) + entry.key.length / 1e6;
      if (!best || cost < best.cost) best = { cost, target: entry.target };
    }
    return best?.target;
  }
}
