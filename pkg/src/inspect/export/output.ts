/** The frames of an export on their way to the caller, with the keys and the certificates that they need. */

import { TERMS_REQUEST } from "../../access/succession/terms.js";
import { certificateId, decodeEnvelope, MAX_LOOKUP, OWNER_ID, sign } from "../../authors/format.js";
import type { SigningLayer } from "../../authors/signing.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { decompress } from "../../cbqs/store/compression.js";
import { concatenate } from "../../common/concatenate.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { PlaceKey } from "../../common/place.js";
import { chunkIndexes } from "../../files/format.js";
import { Transfer } from "../../files/transfer.js";
import { dataKeyOf } from "../../presence/keys.js";
import type { WasmExportWriter } from "../inspect-glue.js";
import { isAbsent } from "./attachments.js";
import type { ExportAudit } from "./audit.js";
import type { Retained } from "./events.js";
import { frame, type Header, utf8 } from "./format.js";
import type { LaneNames } from "./lane-names.js";
import { MAGIC } from "./magic.js";
import { type Page, readPage } from "./range.js";
import type { ExportOptions } from "./types.js";

/** The export lacks such a file, and its report says so. */
const UNAVAILABLE = ["client/file-not-found", "client/file-denied", "client/file-corrupt"];
const ORDER_ID_BYTES = 32;

/** Like the writer, its methods throw the code of a fault as a string. */
export class Output {
  readonly #authors: SigningLayer | undefined;
  /** The certificates that were asked for. */
  readonly #certified = new Set([OWNER_ID]);
  #hasRenewed = false;
  /** Makes the owner sign the rights of the certificates that follow it in a request. */
  #termsRequest: string[] = [];

  constructor(
    private readonly remuda: Remuda,
    private readonly options: ExportOptions,
    private readonly audit: ExportAudit,
    private readonly writer: WasmExportWriter,
  ) {
    this.#authors = remuda.session.authors as SigningLayer | undefined;
  }

  /** The names that an auditor can derive. Those of a copy need the signed terms, so call it after `header`. */
  get names(): LaneNames {
    return this.audit.names;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.audit.push(bytes);
    this.options.signal?.throwIfAborted();
    if (this.audit.fault) throw this.audit.fault;
    if (bytes.length > 0) await this.options.write(bytes as Uint8Array<ArrayBuffer>);
  }

  async claims(): Promise<void> {
    while (this.writer.needsClaim()) {
      const { claim } = await this.#range(this.writer.query() as Uint8Array);
      if (!claim) throw RemudaError.client("client/snapshot-store", "the answer lacks the header Remuda-Claim");
      this.writer.claim(hexToBytes(claim));
    }
  }

  /** Call it after `claims`. An endpoint of release 0.6.0 signs no terms, and the report says so. */
  async header(header: Header): Promise<void> {
    const challenge = this.writer.challenge();
    const request = [TERMS_REQUEST, challenge];
    const { signedTerms } = (await this.#authors?.source.fetch?.(request)) ?? {};
    if (signedTerms) this.#termsRequest = request;
    const json = JSON.stringify(signedTerms ? { ...header, challenge, ...signedTerms } : header);
    await this.write(concatenate([utf8(MAGIC), frame("header", utf8(json))]));
    await this.#flush();
  }

  async records(writer = this.writer): Promise<void> {
    for (let query = writer.query(); query; query = writer.query()) {
      writer.page((await this.#range(query)).bytes);
      await this.#flush(writer);
    }
  }

  /** Writes the retained edits of some documents from before the period. Returns the range that they have if others have expired. */
  async prelude(lanes: string[]): Promise<Retained | null> {
    const writer = this.writer.prelude(JSON.stringify(lanes));
    if (!writer) return null;
    await this.records(writer).finally(() => writer.free());
    return this.audit.verdict().coverage?.preludes.at(-1)?.retained ?? null;
  }

  /** Returns false for a snapshot that lacks its key, or that is dated after the period. */
  async snapshot(lane: string, file: Uint8Array, generation: bigint): Promise<boolean> {
    if (this.remuda.session.isEncrypted) await this.#addKey(generation);
    const content = this.writer.snapshot(lane, file);
    if (!content) return false;
    const envelope = decodeEnvelope(await decompress(content));
    if (envelope) await this.#certificates([envelope.certificateId]);
    await this.#flush();
    return true;
  }

  /** Takes a page of a document's history. Returns the place to continue after, until it has passed `floor`. */
  async archived(lane: string, page: Uint8Array, floor: PlaceKey): Promise<PlaceKey | undefined> {
    const last = this.writer.archive(lane, page, floor);
    await this.#flush();
    return last;
  }

  async files(): Promise<void> {
    const transfer = new Transfer(this.remuda, { signal: this.options.signal });
    for (const reference of this.audit.references()) {
      try {
        const manifest = await transfer.manifest(reference);
        await this.write(frame("manifest", manifest.bytes));
        for (const index of chunkIndexes(reference.size))
          await this.write(frame("chunk", await transfer.chunk(manifest, index)));
      } catch (thrown) {
        if (!hasCode(RemudaError.from(thrown), UNAVAILABLE)) throw thrown;
      }
    }
    await this.#fileOrders();
  }

  /** The order of an erased file can be in a lane or a period that the export does not have. */
  async #fileOrders(): Promise<void> {
    const absent = this.audit.files().filter(isAbsent);
    if (absent.length === 0 || !this.remuda.session.authority) return;
    const hashes = JSON.stringify(absent.map(({ hash }) => hash));
    const asked = new Set<string>();
    let after: Uint8Array | undefined = new Uint8Array(ORDER_ID_BYTES);
    // A list that goes round in a circle must not hold up the export.
    while (after && !asked.has(bytesToHex(after))) {
      asked.add(bytesToHex(after));
      const { bytes } = await readPage(this.remuda, "erasures", after, this.options.signal);
      after = this.writer.fileOrders(bytes, hashes);
      await this.#flush();
    }
  }

  async seal(): Promise<void> {
    const identity = this.#authors?.identity;
    if (!identity) return this.write(frame("seal", this.audit.digest(), Uint8Array.of(0)));
    const id = await identity.certificateId();
    await this.#certificates([id]);
    const digest = this.audit.digest();
    const signature = await sign(identity.key, concatenate([utf8("remuda/export-seal/v1\n"), digest]));
    await this.write(frame("seal", digest, Uint8Array.of(1), hexToBytes(id), signature));
  }

  #range(query: Uint8Array): Promise<Page> {
    return readPage(this.remuda, "range?predecessors", query, this.options.signal);
  }

  async #flush(writer = this.writer): Promise<void> {
    for (const generation of writer.missingKeys()) await this.#addKey(generation, writer);
    const frames = writer.frames();
    await this.#certificates(JSON.parse(writer.signers()));
    await this.write(frames);
  }

  async #addKey(generation: bigint, writer = this.writer): Promise<void> {
    const key = await this.#dataKey(Number(generation));
    if (key) writer.addKey(generation, key);
  }

  /** The claims fix the end of the export, so one renewal after them brings every key that this member can get. */
  async #dataKey(generation: number): Promise<Uint8Array | undefined> {
    const key = await dataKeyOf(this.remuda, generation);
    if (key || this.#hasRenewed || !this.remuda.session.renewsGrant) return key;
    this.#hasRenewed = true;
    await this.remuda.renew();
    return dataKeyOf(this.remuda, generation);
  }

  async #certificates(ids: string[]): Promise<void> {
    const fetch = this.#authors?.source.fetch;
    const missing = ids.filter((id) => !this.#certified.has(id));
    while (fetch && missing.length > 0) {
      const asked = new Set(missing.splice(0, MAX_LOOKUP - this.#termsRequest.length));
      for (const id of asked) this.#certified.add(id);
      const { certificates } = await fetch([...this.#termsRequest, ...asked]);
      for (const { user, key, tenure, signature, until, rights, termsSignature } of certificates) {
        if (!asked.delete(await certificateId(this.remuda.session.streamId, { user, key, tenure }))) continue;
        const json = JSON.stringify({ user, key, tenure, signature, until, rights, termsSignature });
        await this.write(frame("certificate", utf8(json)));
      }
    }
  }
}
