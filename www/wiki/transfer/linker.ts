/** Points the relative addresses of imported pages at other pages, and stores the files that they name. */
import { changeAddresses, isRelative, percentDecoded } from "../content/addresses.js";
import { fromDataUrl } from "../files/data-url.js";
import { type FileStore, MAX_FILE_BYTES } from "../files/file-store.js";
import { imageType, MAX_IMAGE_BYTES } from "../files/image-types.js";
import type { Draft } from "./drafts.js";
import { Headings } from "./headings.js";
import { byName, LinkedFiles } from "./linked-files.js";
import { Names } from "./names.js";
import { idInAddress, notionId } from "./notion.js";
import { folded, folderOf, HIDDEN, join, nameOf, UPLOAD, withoutExtension } from "./paths.js";
import type { Report } from "./report.js";
import type { SourceFile } from "./sources.js";
import { Targets } from "./targets.js";
import { type Lookup, resolveWikiLinks } from "./wiki-links.js";

/** Addresses that only work on the author's computer, or in another program. */
const UNREACHABLE = /^(?!(https?|mailto|tel):)[a-z][a-z\d+.-]*:/i;
const GITHUB_PAGE = /^(?:https:\/\/github\.com)?\/[^/]+\/([^/]+)\/wiki(?:\/([^#?]*))?(?:#|$)/;

interface Parts {
  store: Pick<FileStore, "add">;
  report: Report;
  /** The names that an export's files had in their wiki, by folded path. */
  fileNames: ReadonlyMap<string, string>;
  addressOf(draft: Draft): string;
}

/** Docusaurus serves a page under its slug, or else under its name without a leading number. */
function siteAddress({ path, slug, origin }: Draft): string {
  if (slug?.startsWith("/")) return join(origin.root, slug);
  return join(folderOf(path), slug ?? withoutExtension(nameOf(path)).replace(/^\d+[-_]/, ""));
}

export class Linker {
  /** The address of each file that a page names. */
  readonly stored = new Map<SourceFile, Promise<string>>();
  readonly #pages = new Targets<Draft>();
  readonly #files: LinkedFiles;
  readonly #pageNames = new Names<Draft>();
  readonly #aliases = new Names<Draft>();
  readonly #notionPages = new Map<string | undefined, Draft>();
  readonly #headings = new Map<Draft, Headings>();

  constructor(
    drafts: Draft[],
    files: SourceFile[],
    private readonly parts: Parts,
  ) {
    for (const draft of drafts) this.#pages.add(draft.path, draft);
    for (const draft of drafts) this.#pages.add(withoutExtension(draft.path), draft);
    for (const draft of drafts) if (draft.folder) this.#pages.add(draft.folder, draft);
    for (const draft of drafts) {
      this.#pages.add(siteAddress(draft), draft);
      // A page that only stands for a folder has no name of its own.
      if (draft.path !== draft.folder)
        for (const name of [draft.path, withoutExtension(draft.path)]) this.#pageNames.add(name, draft);
      for (const alias of draft.aliases) this.#aliases.add(alias, draft);
      if (draft.origin.tool === "notion") this.#notionPages.set(notionId(draft.path), draft);
    }
    this.#files = new LinkedFiles(files);
    // A heading can have a wikilink, so every page needs its final text before any anchor is looked up.
    for (const draft of drafts) resolveWikiLinks(draft, this.#lookup, parts.report);
  }

  link(draft: Draft): Promise<void> {
    return changeAddresses(
      { content: draft.blocks },
      { link: (href) => this.#target(draft, href), image: (src) => this.#image(draft, src) },
    );
  }

  readonly #lookup: Lookup = (draft, name) => {
    const page = this.#pageNames.find(name, draft.path, draft.origin.root);
    const file = page ? undefined : this.#files.named(draft, name);
    const found = page ?? file ?? this.#aliases.find(name, "", "");
    return found && { path: found.path, isPage: !file };
  };

  #page(draft: Draft, href: string): Draft | undefined {
    const { tool, root } = draft.origin;
    if (/^#(?!\/|file\/)/.test(href)) return draft;
    const [, repository, name] = (tool === "github" && GITHUB_PAGE.exec(href)) || [];
    if (repository && folded(nameOf(root)) === folded(`${repository}.wiki`))
      return byName(this.#pageNames, draft, name || "Home");
    if (!isRelative(href)) return tool === "notion" ? this.#notionPages.get(idInAddress(href)) : undefined;
    if (tool === "notion" && href.endsWith("?attachment")) return undefined;
    const found = this.#pages.find(draft.path, href) ?? byName(this.#pageNames, draft, href);
    return (
      found ??
      (tool === "notion" ? this.#notionPages.get(notionId(percentDecoded(href.replace(/#.*/s, "")))) : undefined)
    );
  }

  #anchor(draft: Draft, page: Draft, href: string): string {
    const written = /#.+/s.exec(href)?.[0] ?? "";
    if (!written) return "";
    const headings = this.#headings.get(page) ?? new Headings(page);
    this.#headings.set(page, headings);
    const [anchor, label] = [headings.find(written), percentDecoded(href)];
    const isBlock = /^#(\^|%5E)/i.test(written);
    if (anchor === null)
      this.parts.report.note(
        draft.path,
        `The link to ${label} leads nowhere. The page ${page.title} has no such ${isBlock ? "block" : "heading"}.`,
      );
    else if (isBlock)
      this.parts.report.note(draft.path, `The link to ${label} leads to the section that has the block.`);
    return draft.isExported ? written : (anchor ?? written);
  }

  async #target(draft: Draft, href: string): Promise<string> {
    const page = this.#page(draft, href);
    if (page) {
      const anchor = this.#anchor(draft, page, href);
      return href.startsWith("#") ? anchor || href : this.parts.addressOf(page) + anchor;
    }
    if (!isRelative(href) && !UNREACHABLE.test(href)) return href;
    try {
      if (!isRelative(href)) throw new Error("The wiki opens only web, email and telephone links.");
      const file = this.#files.atAddress(draft, href);
      if (!file) throw new Error("No imported page or file has that address.");
      const address = await this.#store(file);
      if (HIDDEN.test(file.path) && !UPLOAD.test(file.path))
        this.parts.report.note(draft.path, `The linked file ${file.path} is in a hidden folder, and was attached.`);
      return address;
    } catch (error) {
      this.parts.report.note(draft.path, `The link to ${href} leads nowhere. ${(error as Error).message}`);
      return href;
    }
  }

  async #image(draft: Draft, src: string): Promise<string> {
    const inline = fromDataUrl(src);
    if (inline) return this.parts.store.add(new Blob([inline.bytes]), `image.${inline.extension}`);
    if (!isRelative(src) && (!UNREACHABLE.test(src) || src.startsWith("data:"))) return src;
    const file = this.#files.atAddress(draft, src);
    try {
      if (!file || !imageType(file.path))
        throw new Error("It is not among the imported files, or is not in a format for the web.");
      if (file.size > MAX_IMAGE_BYTES) throw new Error("It is larger than 30 MB.");
      return await this.#store(file);
    } catch (error) {
      this.parts.report.note(draft.path, `The image ${src} is missing. ${(error as Error).message}`);
      return src;
    }
  }

  #store(file: SourceFile): Promise<string> {
    const add = async (): Promise<string> => {
      if (file.size > MAX_FILE_BYTES) throw new Error("It is larger than 100 MB.");
      const name = this.parts.fileNames.get(folded(file.path)) ?? nameOf(file.path);
      return this.parts.store.add(new Blob([await file.read()]), name);
    };
    const address = this.stored.get(file) ?? add();
    this.stored.set(file, address);
    return address;
  }
}
