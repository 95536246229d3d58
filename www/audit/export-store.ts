/** The worker's copy of an audited export. The page asks for one screen of entries at a time. */
import { auditExport, csvLine, type ExportEntry, type ExportReport } from "remuda/inspect";
import * as yjs from "yjs";
import type { Calls, Progress, ShownEntry } from "./protocol.js";
import { readWikiPage, type WikiPage } from "./wiki-page.js";
import { pageText } from "./wiki-text.js";

export class ExportStore {
  readonly #entries: ShownEntry[] = [];
  #report: ExportReport | undefined;

  async audit(
    { file, earlier, trust }: Calls["export"]["in"],
    onProgress: (progress: Progress) => void,
  ): Promise<Calls["export"]["out"]> {
    const contents = new Map<string, Blob>();
    const pages = new Map<string, WikiPage>();
    let bytes = 0;
    const counter = new TransformStream<Uint8Array, Uint8Array>({
      transform: (chunk, output) => {
        onProgress({ bytes, totalBytes: file.size, items: this.#entries.length, declaredItems: null });
        bytes += chunk.length;
        output.enqueue(chunk);
      },
    });
    const source = Object.assign(file.stream().pipeThrough(counter), { name: file.name });
    const report = await auditExport(source, {
      trust,
      earlier,
      yjs,
      readDocument(doc: yjs.Doc, lane) {
        const page = readWikiPage(doc);
        if (page) pages.set(lane, page);
        return page && pageText(page);
      },
      onEntry: (entry) => this.#add(entry),
      onFile: ({ hash }, content) => contents.set(hash, content),
    });
    this.#report = report;
    const names = new Set(report.documents.flatMap(({ lane, editors }) => [lane, ...editors]));
    for (const { lane, author } of [...this.#entries, ...report.comparisons.flatMap(({ erased }) => erased)])
      names.add(lane).add(author ?? lane);
    return { report, contents, pages, names };
  }

  #add(entry: ExportEntry): void {
    const edited = entry.kind === "message-edit" && this.#entries[(entry.target?.entry ?? 0) - 1];
    if (edited) edited.lastEdit = entry.number;
    this.#entries.push(entry);
  }

  search({ query, first, count }: Calls["entries"]["in"]): Calls["entries"]["out"] {
    const words = folded(query).split(/\s+/).filter(Boolean);
    const matches = (entry: ExportEntry): boolean => {
      const { text, lane, author, authorLabel, authorship, signedAt, committedAt, erasedAt } = entry;
      const all = folded(
        [erasedAt ? `erased ${erasedAt}` : text, lane, author ?? authorship, authorLabel, signedAt, committedAt].join(
          " ",
        ),
      );
      return words.every((word) => all.includes(word));
    };
    const found = words.length > 0 ? this.#entries.filter(matches) : this.#entries;
    return { total: found.length, entries: found.slice(first, first + count) };
  }

  csv(): Blob {
    const rows = [undefined, ...this.#entries, ...(this.#report?.erasures ?? [])];
    const lines = rows.map((row) => csvLine(row, this.#report));
    return new Blob(lines, { type: "text/csv" });
  }
}

const folded = (text: string): string => text.normalize().toLowerCase();
