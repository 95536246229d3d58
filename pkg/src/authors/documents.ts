/** Checks the authors of the batches and snapshots that documents are built from. */

import { authorError } from "../cbqs/author-error.js";
import type { Authorship } from "../cbqs/author-types.js";
import type { Remuda } from "../cbqs/remuda.js";
import type { Batch, BatchRecord, OpenedSnapshot } from "../cbqs/store/types.js";
import { isTable, readTable, tableEntry } from "../documents/author-table.js";
import { entriesOf, pack } from "../documents/content.js";
import type { Entry } from "../documents/message.js";
import type { CertificateSource } from "./directory.js";
import { NO_MESSAGE_ID, STAMP } from "./format.js";
import type { Subject, Verdict, Verifier } from "./verifier.js";

/** One rule for records and snapshots, so that all readers apply the same edits. */
export function mayApply(authorship: Authorship, isStrict: boolean): boolean {
  if (authorship === "unsigned" || authorship === "unknown-key") return !isStrict;
  return authorship !== "forged" && authorship !== "removed";
}

export class DocumentChecks {
  constructor(
    private readonly remuda: Remuda,
    private readonly source: CertificateSource,
    private readonly verifier: Verifier,
  ) {}

  /** Leaves out the records that no reader may apply. A record that cannot be judged yet loses its payload. */
  async batches<T extends Batch>(batches: T[]): Promise<T[]> {
    const subjects = batches.flatMap(({ records, end }) =>
      records.map((record): Subject => ({ ...record, place: end.place, carrier: "document" })),
    );
    const verdicts = (await this.verifier.check(subjects)).values();
    const { isStrict } = await this.source.current();
    const judge = (record: BatchRecord): BatchRecord[] => {
      const verdict = verdicts.next().value as Verdict;
      // The keys come from the owner, so a record that does not decrypt under one is false.
      const isFalse = record.sealed === "verify/aead";
      if (!record.payload && !isFalse) return [record];
      if (record.payload && verdict.authorship === "unchecked")
        return [{ ...record, payload: null, problem: "client/author-unchecked" }];
      if (!isFalse && mayApply(verdict.authorship, isStrict))
        return [{ ...record, ...verdict, signer: this.verifier.signerOf(record.payload) }];
      const code = verdict.authorship === "unknown-key" ? "client/author-unknown" : "client/author-rejected";
      this.remuda.report(authorError(code, `${record.sealed ?? verdict.authorship}, in lane ${record.lane}`));
      return [];
    };
    return batches.map((batch) => ({ ...batch, records: batch.records.flatMap(judge) }));
  }

  /**
   * Throws `client/author-rejected` for a snapshot whose publisher could not have appended its content.
   * The authors that it names rest on its publisher's word, so they count only if the publisher is verified.
   */
  async snapshot(lane: string, opened: OpenedSnapshot): Promise<OpenedSnapshot> {
    const { place, receipt } = opened.end;
    const subject = { lane, messageId: NO_MESSAGE_ID, payload: opened.content, place, receipt };
    const [verdict] = await this.verifier.check([{ ...subject, carrier: "snapshot" }]);
    const { payload, author, authorship } = verdict as Verdict & { payload: Uint8Array };
    if (authorship === "unchecked") throw authorError("client/author-unchecked");
    if (!mayApply(authorship, (await this.source.current()).isStrict))
      throw authorError("client/author-rejected", `${authorship}, in the snapshot of lane ${lane}`);
    const entries = entriesOf(payload);
    if (!entries) return { ...opened, content: payload };
    const vouch = (entry: Entry): Entry[] => {
      if (entry[1] === 0 && entry[0][0] === STAMP) return [];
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
