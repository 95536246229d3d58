/** Points the relative addresses of imported pages at other pages, and stores the files that they name. */
import { changeAddresses, isRelative } from "../content/addresses.js";
import { fromDataUrl } from "../files/data-url.js";
import { type FileStore, MAX_FILE_BYTES } from "../files/file-store.js";
import { imageType, MAX_IMAGE_BYTES } from "../files/image-types.js";
import { type Draft, HIDDEN } from "./drafts.js";
import { folded, nameOf, withoutExtension } from "./paths.js";
import type { Report } from "./report.js";
import type { SourceFile } from "./sources.js";
import { Targets } from "./targets.js";

interface Parts {
  store: Pick<FileStore, "add">;
  report: Report;
  /** The names that an export's files had in their wiki, by folded path. */
  fileNames: ReadonlyMap<string, string>;
  addressOf(draft: Draft): string;
}

export class Linker {
  /** The address of each file that a page names. */
  readonly stored = new Map<SourceFile, Promise<string>>();
  readonly #pages = new Targets<Draft>();
  readonly #files = new Targets<SourceFile>();
  readonly #hasFolders: boolean;

  constructor(
    drafts: Draft[],
    files: SourceFile[],
    private readonly parts: Parts,
  ) {
    for (const draft of drafts) this.#pages.add(draft.path, draft);
    for (const draft of drafts) this.#pages.add(withoutExtension(draft.path), draft);
    for (const draft of drafts) if (draft.folder) this.#pages.add(draft.folder, draft);
    // A link must not publish a file such as `.env`. Some tools keep their images in a hidden folder.
    for (const file of files) if (imageType(file.path) || !HIDDEN.test(file.path)) this.#files.add(file.path, file);
    this.#hasFolders = files.some(({ path }) => path.includes("/"));
  }

  link(draft: Draft): Promise<void> {
    return changeAddresses(
      { content: draft.blocks },
      {
        link: (href) => (isRelative(href) ? this.#target(draft, href) : href),
        image: (src) => this.#image(draft, src),
      },
    );
  }

  async #target({ path }: Draft, href: string): Promise<string> {
    const page = this.#pages.find(path, href);
    if (page) return this.parts.addressOf(page) + (/#.+/s.exec(href)?.[0] ?? "");
    const file = this.#find(path, href);
    try {
      if (!file) throw new Error("No imported page or file has that address.");
      return await this.#store(file);
    } catch (error) {
      this.parts.report.note(path, `The link to ${href} leads nowhere. ${(error as Error).message}`);
      return href;
    }
  }

  async #image({ path }: Draft, src: string): Promise<string> {
    const inline = fromDataUrl(src);
    if (inline) return this.parts.store.add(new Blob([inline.bytes]), `image.${inline.extension}`);
    if (!isRelative(src)) return src;
    const file = this.#find(path, src);
    try {
      if (!file || !imageType(file.path))
        throw new Error("It is not among the imported files, or is not in a format for the web.");
      if (file.size > MAX_IMAGE_BYTES) throw new Error("It is larger than 30 MB.");
      return await this.#store(file);
    } catch (error) {
      this.parts.report.note(path, `The image ${src} is missing. ${(error as Error).message}`);
      return src;
    }
  }

  #find(from: string, address: string): SourceFile | undefined {
    return this.#files.find(from, address) ?? (this.#hasFolders ? undefined : this.#files.findByName(address));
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
