/** Finds the file that an imported page names, by its address or by the name in a wikilink. */
import { descendants, isRelative, percentDecoded } from "../content/addresses.js";
import { imageType } from "../files/image-types.js";
import { WIKI_LINK } from "../markdown/nodes.js";
import type { Draft } from "./drafts.js";
import { Names } from "./names.js";
import { HIDDEN, nameOf, UPLOAD } from "./paths.js";
import type { SourceFile } from "./sources.js";
import { Targets } from "./targets.js";

/** A name with an extension, and without a leading dot. */
const DOCUMENT_NAME = /^[^.].*\.\w+$/s;

/** Obsidian and GitHub also find the target of a Markdown link by its name. */
export function byName<T>(names: Names<T>, { path, origin: { tool, root } }: Draft, address: string): T | undefined {
  if (tool !== "obsidian" && tool !== "github") return undefined;
  const name = percentDecoded(address.replace(/[?#].*/s, ""));
  return names.find(name, path, root) ?? (tool === "github" ? names.find(nameOf(name), path, root) : undefined);
}

export class LinkedFiles {
  readonly #targets = new Targets<SourceFile>();
  readonly #names = new Names<SourceFile>();
  readonly #hasFolders: boolean;

  constructor(files: readonly SourceFile[]) {
    for (const file of files) {
      const isContent = !HIDDEN.test(file.path) || UPLOAD.test(file.path) || imageType(file.path) !== undefined;
      if (isContent) this.#names.add(file.path, file);
      // Any other hidden file needs a link with its path. No link publishes a file such as `.env` or `.git/config`.
      if (isContent || DOCUMENT_NAME.test(nameOf(file.path))) this.#targets.add(file.path, file);
    }
    this.#hasFolders = files.some(({ path }) => path.includes("/"));
  }

  atAddress(draft: Draft, address: string): SourceFile | undefined {
    const found = this.#targets.find(draft.path, address) ?? byName(this.#names, draft, address);
    return found ?? (this.#hasFolders ? undefined : this.#targets.findByName(address));
  }

  named({ path, origin }: Draft, name: string): SourceFile | undefined {
    return this.#names.find(name, path, origin.root);
  }

  /** The files that a page links to or embeds. Its wikilinks must not be resolved yet. */
  of(draft: Draft): SourceFile[] {
    return [...descendants({ content: draft.blocks })].flatMap(({ type, attrs, marks = [] }) => {
      const addresses: string[] = [attrs?.href, attrs?.src, ...marks.map((mark) => mark.attrs?.href)].filter(Boolean);
      const names: string[] = type === WIKI_LINK ? attrs?.parts : [];
      return [
        ...addresses.filter(isRelative).flatMap((address) => this.atAddress(draft, address) ?? []),
        ...names.flatMap((name) => this.named(draft, name) ?? this.named(draft, name.replace(/#.*/s, "")) ?? []),
      ];
    });
  }
}
