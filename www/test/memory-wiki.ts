/** A wiki in memory, and files to import into it. */
import { BlobReader, BlobWriter, TextWriter, ZipReader, ZipWriter } from "@zip.js/zip.js/lib/zip-core-custom.js";
import * as Y from "yjs";
import { randomHex, sha256 } from "../wiki/bytes.js";
import { Catalog } from "../wiki/catalog.js";
import { SCHEMA } from "../wiki/content/schema.js";
import { fileAddress } from "../wiki/files/address.js";
import type { ImportedPage } from "../wiki/imported-pages.js";
import { textOf } from "../wiki/markdown/nodes.js";
import { COMMENTS } from "../wiki/names.js";
import { contentOf } from "../wiki/text.js";
import { type ImportOptions, importWiki } from "../wiki/transfer/import.js";
import { Report } from "../wiki/transfer/report.js";

export type Files = Record<string, string | Uint8Array<ArrayBuffer>>;

export class Wiki {
  readonly catalog = new Catalog(new Y.Doc());
  readonly report = new Report();
  readonly #docs = new Map<string, Y.Doc>();
  readonly stored = new Map<string, Blob>();
  readonly files = {
    add: async (content: Blob, name: string) => {
      const id = await sha256(await content.arrayBuffer());
      this.stored.set(id, content);
      return fileAddress({ id, name });
    },
    read: async (id: string) => this.stored.get(id) ?? Promise.reject(new Error("It is gone.")),
  };
  newLane = async () => ({ lane: randomHex(), room: randomHex() });
  async addPages(pages: ImportedPage[]): Promise<void> {
    for (const { lane, fill } of pages) fill(this.read(lane));
    this.catalog.addAll(pages);
  }

  read(lane: string): Y.Doc {
    return this.#docs.get(lane) ?? (this.#docs.set(lane, new Y.Doc()).get(lane) as Y.Doc);
  }

  async import(files: File[], options: Partial<ImportOptions> = {}): Promise<this> {
    await importWiki(this, files, {
      report: this.report,
      askEncoding: () => Promise.reject(new Error("asked")),
      onProgress: () => undefined,
      onFirstPage: () => undefined,
      ...options,
    });
    return this;
  }

  /** Everything a member sees, with each link to a page as that page's path. */
  get pages() {
    return this.catalog.outline({ withArchived: true }).map((page) => {
      const content = contentOf(this.read(page.lane));
      // The editor deletes content that does not fit its schema.
      if (content.content?.length) SCHEMA.nodeFromJSON(content).check();
      const json = JSON.stringify(SCHEMA.nodeFromJSON(content), (key, value) => {
        const [, prefix, anchor] = (key === "href" && /^#\/(\w+)(.*)/.exec(value)) || [];
        const target = prefix && this.catalog.find(prefix);
        return target ? `→${this.catalog.path(target)}${anchor}` : value;
      });
      return {
        path: this.catalog.path(page),
        isArchived: page.isArchiveRoot,
        comments: this.read(page.lane).getArray(COMMENTS).toJSON(),
        text: textOf(content),
        addresses: Array.from(json.matchAll(/"(?:href|src)":"(.*?)"/g), ([, address]) =>
          address.replace(/^#file\/\w+\//, "file "),
        ),
        json,
      };
    });
  }
}

export const loose = (files: Files): File[] => Object.entries(files).map(([name, data]) => new File([data], name));
export const folder = (files: Files): File[] =>
  loose(files).map((it) => Object.assign(it, { webkitRelativePath: it.name }));

export async function zipped(files: Files): Promise<File[]> {
  const zip = new ZipWriter(new BlobWriter(), { useWebWorkers: false, level: 0 });
  for (const file of loose(files)) await zip.add(file.name, new BlobReader(file));
  return [new File([await zip.close()], "a.zip")];
}

export async function unzip(zip: Blob): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const entry of await new ZipReader(new BlobReader(zip), { useWebWorkers: false }).getEntries())
    if (!entry.directory) files[entry.filename] = await entry.getData(new TextWriter());
  return files;
}
