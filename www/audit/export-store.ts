/** The worker's copy of an audited export. The page asks for one screen of entries at a time. */
import { auditExport, csvLine, type ExportEntry } from "remuda/inspect";
import * as yjs from "yjs";
import type { Calls, Progress } from "./protocol.js";

export class ExportStore {
  readonly #entries: ExportEntry[] = [];

  async audit(
    { file, trust }: Calls["export"]["in"],
    onProgress: (progress: Progress) => void,
  ): Promise<Calls["export"]["out"]> {
    const contents = new Map<string, Blob>();
    let bytes = 0;
    const counter = new TransformStream<Uint8Array, Uint8Array>({
      transform: (chunk, output) => {
        onProgress({ bytes, totalBytes: file.size, items: this.#entries.length, declaredItems: null });
        bytes += chunk.length;
        output.enqueue(chunk);
      },
    });
    const report = await auditExport(file.stream().pipeThrough(counter), {
      trust,
      yjs,
      onEntry: (entry) => this.#entries.push(entry),
      onFile: ({ hash }, content) => contents.set(hash, content),
    });
    return { report, contents };
  }

  search({ query, first, count }: Calls["entries"]["in"]): Calls["entries"]["out"] {
    const words = folded(query).split(/\s+/).filter(Boolean);
    const matches = ({ text, lane, author, authorLabel, authorship, signedAt, committedAt }: ExportEntry): boolean => {
      const all = folded([text, lane, author ?? authorship, authorLabel, signedAt, committedAt].join(" "));
      return words.every((word) => all.includes(word));
    };
    const found = words.length > 0 ? this.#entries.filter(matches) : this.#entries;
    return { total: found.length, entries: found.slice(first, first + count) };
  }

  csv(): Blob {
    return new Blob([csvLine(), ...this.#entries.map((entry) => csvLine(entry))], { type: "text/csv" });
  }
}

const folded = (text: string): string => text.normalize().toLowerCase();
