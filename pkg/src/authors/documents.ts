/** Checks the authors of the batches and snapshots that documents are built from. */
import type { Remuda } from "../cbqs/remuda.js";
import type { Batch, BatchRecord, OpenedSnapshot } from "../snapshots/types.js";
import { isTable, readTable, tableEntry } from "../yjs/author-table.js";
import { entriesOf, pack } from "../yjs/content.js";
import type { Entry } from "../yjs/message.js";
import type { CertificateSource } from "./directory.js";
import { authorError } from "./error.js";
import { NO_MESSAGE_ID } from "./format.js";
import type { Verdict, Verifier } from "./verifier.js";

export class DocumentChecks {
  constructor(
    private readonly remuda: Remuda,
    private readonly source: CertificateSource,
    private readonly verifier: Verifier,
  ) {}

  /** Leaves out the records that no reader may apply. A record that cannot be judged yet loses its payload. */
  async batches<T extends Batch>(batches: T[]): Promise<T[]> {
    const subjects = batches.flatMap(({ records, end }) => records.map((record) => ({ ...record, place: end.place })));
    const verdicts = (await this.verifier.check(subjects)).values();
    const { isStrict } = await this.source.current();
    const judge = (record: BatchRecord): BatchRecord[] => {
      const verdict = verdicts.next().value as Verdict;
      const { authorship } = verdict;
      if (!record.payload) return [record];
      if (authorship === "unchecked") return [{ ...record, payload: null, problem: "client/author-unchecked" }];
      // Skipping it would lose an honest edit whose certificate was lost with the owner's state.
      if (authorship === "unknown-key" && isStrict)
        return [{ ...record, payload: null, problem: "client/author-unknown" }];
      if (authorship !== "forged" && authorship !== "removed" && (authorship !== "unsigned" || !isStrict))
        return [{ ...record, ...verdict }];
      this.remuda.report(authorError("client/author-rejected", `${authorship}, in lane ${record.lane}`));
      return [];
    };
    return batches.map((batch) => ({ ...batch, records: batch.records.flatMap(judge) }));
  }

  /** The authors that a snapshot names rest on its publisher's word, so they count only if the publisher is verified. */
  async snapshot(lane: string, opened: OpenedSnapshot): Promise<OpenedSnapshot> {
    const subject = { lane, messageId: NO_MESSAGE_ID, payload: opened.content, place: opened.end.place };
    const [verdict] = await this.verifier.check([{ ...subject, isSnapshot: true }]);
    const { payload, author, authorship } = verdict as Verdict & { payload: Uint8Array };
    if (authorship === "unchecked") throw authorError("client/author-unchecked");
    const entries = entriesOf(payload);
    if (!entries?.some(isTable)) return { ...opened, content: payload };
    const vouch = (entry: Entry): Entry[] => {
      if (!isTable(entry)) return [entry];
      const table = (author !== null || authorship === "owner") && readTable(entry[0]);
      if (!table) return [];
      const vouchers = [...new Set([...table.vouchers, ...(author === null ? [] : [author])])];
      const claims = table.claims.filter(([, , , user]) => user !== null);
      return [
        tableEntry({ vouchers, claims: claims.map(([client, from, to, user]) => [client, from, to, user, true]) }),
      ];
    };
    return { ...opened, content: pack(entries.flatMap(vouch)) };
  }
}
