/** The functions of `remuda/inspect` over a way to load its WebAssembly. */
import type { Remuda } from "../cbqs/page/remuda.js";
import type { Abortable } from "../common/abort.js";
import { type AuditSource, consume } from "../verify/audit-core.js";
import type { DecodeOptions } from "../verify/file-decoding.js";
import { type AuthorReport, auditAuthors } from "./audit-authors.js";
import { auditExport } from "./export/audit.js";
import { latestExport } from "./export/order.js";
import type { ExportAuditOptions, ExportOptions, ExportReport } from "./export/types.js";
import { exportEntries } from "./export/write.js";
import { exportFork, type ForkPlace } from "./export-fork.js";
import type { InspectModule } from "./inspect-glue.js";
import type { Description, ItemRow, Outline, OutlineOptions } from "./inspect-types.js";
import { lazily } from "../common/lazy.js";

/** How much is read at a time to find an item. */
const WINDOW_BYTES = 1 << 18;

export interface InspectApi {
  /**
   * A whole file in outline, in bounded memory: what a picture of it needs. A file that cannot be read to its end is outlined as far as it
   * can.
   *
   * @throws `client/invalid-argument`, `client/trap`, `client/unexpected`; the signal's reason; what the stream itself throws.
   */
  outline(source: AuditSource, options?: OutlineOptions): Promise<Outline>;

  /**
   * Where items `first` to `first + count - 1` are: those that the file has. `of` is its outline.
   *
   * @throws `client/trap`, `client/unexpected`; the signal's reason.
   */
  items(source: Blob, of: Outline, first: number, count: number, options?: Abortable): Promise<ItemRow[]>;

  /**
   * One item in full, from its bytes; null where they are none.
   *
   * @throws `client/trap`, `client/unexpected`; the signal's reason.
   */
  describe(item: Uint8Array, options?: Abortable): Promise<Description | null>;

  /**
   * An audit file of two items that contradict each other: the chain reads that they need, and the two signed objects on their own. Null where no two
   * objects of the items do, under the chain reads of that head. `head` is the start of the file (`head.bytes` of its outline).
   * `headOfB` is for an item `b` of another file.
   *
   * @throws `client/trap`, `client/unexpected`; the signal's reason.
   */
  portableEvidence(of: { head: Uint8Array; a: Uint8Array; b: Uint8Array; headOfB?: Uint8Array }, options?: Abortable): Promise<Uint8Array | null>;

  /**
   * Portable evidence of one of a report's `forks` or `blame.contradictions`. `files` are the audited files, in the same order.
   *
   * @throws `client/invalid-argument` when those items of these files do not contradict each other; the signal's reason.
   */
  exportFork(files: readonly (Blob | Uint8Array)[], fork: ForkPlace, options?: DecodeOptions): Promise<Uint8Array>;

  /**
   * Checks who wrote the unencrypted records of a recording. `remuda` is a client of the recorded stream, and fetches the
   * certificates. Use `audit` too, because only that shows that the records are the stream's.
   *
   * @throws `client/invalid-argument` for a damaged file, another stream, or a stream without `authors`; the signal's reason.
   */
  auditAuthors(file: Blob | Uint8Array, remuda: Remuda, options?: DecodeOptions): Promise<AuthorReport>;

  /**
   * Exports the entries of some lanes for an outside auditor, with proof that none is missing. The file has no data key.
   * `remuda` comes from `connect(url)` or `stream.connect()`. It resolves to the file's audit, which is `incomplete` if
   * entries have expired or a key or a file is unavailable. Discard the bytes if it throws.
   *
   * @throws `client/invalid-argument`, also for a lane that was never used; `client/snapshot-refused` for a lane outside the grant; `client/snapshot-store` after
   * an outage; `client/history-withheld` or a `verify/…` code for a false answer; the signal's reason.
   */
  exportEntries(remuda: Remuda, options: ExportOptions): Promise<ExportReport>;

  /**
   * Audits a file of `exportEntries` as it streams, and needs no network.
   * Only a comparison with an `earlier` file can show that the provider's operator has not rewritten the log.
   *
   * @throws `client/invalid-argument` for a malformed trust root, or a file that is no export; the signal's reason.
   */
  auditExport(file: AuditSource, options?: ExportAuditOptions): Promise<ExportReport>;

  /**
   * The last export of a chain whose files have no order, such as those of a folder. Audit it with the others as `earlier`.
   * It is undefined if no file is an export.
   *
   * @throws `client/trap`, `client/unexpected`; the signal's reason.
   */
  latestExport<T extends Blob>(files: readonly T[], options?: Abortable): Promise<T | undefined>;
}

/** Every `u64` comes as digits with an `n`. What is in a text of the file is none. */
function revive(key: string, value: unknown): unknown {
  return typeof value === "string" && key !== "text" && /^\d+n$/.test(value) ? BigInt(value.slice(0, -1)) : value;
}

export function inspectApi(load: () => Promise<InspectModule>): InspectApi {
  const use = lazily(load);
  const api: InspectApi = {
    outline: (source, { signal, onProgress } = {}) =>
      use(
        async ({ FileOutline }) => {
          const outline = new FileOutline();
          let bytes = 0n;
          const sink = {
            push(chunk: Uint8Array) {
              outline.push(chunk);
              bytes += BigInt(chunk.length);
            },
            finish: () => outline.finish(),
            free: () => outline.free(),
          };
          const text = await consume(sink, source, signal, (totalBytes) => onProgress?.({ bytes, totalBytes, items: outline.items() }));
          return JSON.parse(text, revive) as Outline;
        },
        { signal },
      ),
    items: (source, of, first, count, options) =>
      use(async ({ ItemPage }) => {
        const at = Math.min(Math.floor(first / of.indexStep), of.index.length - 1);
        const from = of.index[at];
        if (from === undefined || count <= 0) return [];
        const page = new ItemPage(at * of.indexStep, first, count);
        for (let begin = from; begin < source.size; begin += WINDOW_BYTES) {
          const window = new Uint8Array(await source.slice(begin, begin + WINDOW_BYTES).arrayBuffer());
          if (page.push(window)) break;
        }
        const rows = JSON.parse(page.finish()) as ItemRow[];
        return rows.map((row) => ({ ...row, offset: row.offset + from }));
      }, options),
    describe: (item, options) =>
      use(({ describeItem }) => {
        const described = describeItem(item);
        return described === undefined ? null : (JSON.parse(described, revive) as Description);
      }, options),
    portableEvidence: ({ head, a, b, headOfB = head }, options) => use((module) => module.portableEvidence(head, a, b, headOfB) ?? null, options),
    exportFork: (files, fork, options = {}) => exportFork(api, files, fork, options),
    auditAuthors: (file, remuda, options = {}) => use((module) => auditAuthors(module, file, remuda, options), options),
    exportEntries: (remuda, options) => use((module) => exportEntries(module, remuda, options), options as Abortable),
    auditExport: (file, options = {}) => use((module) => auditExport(module, file, options), options as Abortable),
    latestExport: (files, options = {}) => use((module) => latestExport(module, files, options), options),
  };
  return api;
}
