/** Writes an export. Every byte passes an audit before the caller gets it. */
import { certificateId, MAX_LOOKUP, OWNER_ID, sign } from "../../authors/format.js";
import type { AuthorLayer } from "../../authors/layer.js";
import type { Remuda } from "../../cbqs/remuda.js";
import { historyWithheld } from "../../cbqs/store/replay.js";
import { concatenate } from "../../common/concatenate.js";
import { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import { hexToBytes } from "../../common/hex.js";
import { chunkIndexes } from "../../files/format.js";
import { Transfer } from "../../files/transfer.js";
import { dataKeyOf } from "../../presence/keys.js";
import { explain } from "../explain.js";
import type { InspectModule, WasmExportWriter } from "../inspect-glue.js";
import { ExportAudit } from "./audit.js";
import { frame, utf8 } from "./format.js";
import { MAGIC } from "./magic.js";
import { readRange } from "./range.js";
import { headerOf } from "./selection.js";
import type { ExportOptions, ExportReport } from "./types.js";

/** The export lacks such a file, and its report says so. */
const UNAVAILABLE = ["client/file-not-found", "client/file-denied", "client/file-corrupt"];

export async function exportEntries(
  wasm: InspectModule,
  remuda: Remuda,
  options: ExportOptions,
): Promise<ExportReport> {
  const header = await headerOf(remuda, options);
  const { providerKey, authority, streamId } = header;
  const source = remuda.session.facts ? "The stream's owner" : "The exporting client's chain node";
  const trust = { providerKey, authority, streamId, source };
  const audit = new ExportAudit(wasm, { trust, yjs: options.yjs });
  const writer = new wasm.ExportWriter(JSON.stringify(header));
  try {
    const output = new Output(remuda, options, audit);
    await output.write(concatenate([utf8(MAGIC), frame("header", utf8(JSON.stringify(header)))]));
    await output.records(writer);
    if (!audit.hasEnd) throw historyWithheld();
    await output.files();
    await output.seal();
    return audit.report();
  } catch (thrown) {
    throw typeof thrown === "string" ? faultError(thrown) : thrown;
  } finally {
    writer.free();
    audit.free();
  }
}

function faultError(code: string): RemudaError {
  if (code === "client/history-withheld") return historyWithheld();
  if (code === "expired") {
    const meaning = "Records expired while they were exported. Try again, or choose a later `from`.";
    return new RemudaError({ code: "provider/cursor-too-old", remedy: "retry", meaning });
  }
  const meaning = `The provider's answer failed a check, so the export has stopped. ${explain(code)}`;
  return new RemudaError({ code: code.includes("/") ? code : "protocol/unexpected-frame", remedy: "halt", meaning });
}

class Output {
  readonly #authors: AuthorLayer | undefined;
  /** The certificates that were asked for. */
  readonly #certified = new Set([OWNER_ID]);
  #hasRenewed = false;

  constructor(
    private readonly remuda: Remuda,
    private readonly options: ExportOptions,
    private readonly audit: ExportAudit,
  ) {
    this.#authors = remuda.session.authors as AuthorLayer | undefined;
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.audit.push(bytes);
    this.options.signal?.throwIfAborted();
    if (this.audit.fault) throw faultError(this.audit.fault);
    if (bytes.length > 0) await this.options.write(bytes as Uint8Array<ArrayBuffer>);
  }

  async records(writer: WasmExportWriter): Promise<void> {
    for (let query = writer.query(); query; query = writer.query()) {
      const { bytes, claim } = await readRange(this.remuda, query, this.options.signal);
      if (!writer.needsClaim()) writer.page(bytes);
      else if (claim) writer.claim(hexToBytes(claim));
      else throw RemudaError.client("client/snapshot-store", "the answer lacks the header Remuda-Claim");
      for (const generation of writer.missingKeys()) {
        const key = await this.#dataKey(Number(generation));
        if (key) writer.addKey(generation, key);
      }
      const frames = writer.frames();
      await this.#certificates(JSON.parse(writer.signers()));
      await this.write(frames);
    }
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

  /** The claims fix the end of the export, so one renewal after them brings every key that this member can get. */
  async #dataKey(generation: number): Promise<Uint8Array | undefined> {
    const key = await dataKeyOf(this.remuda, generation);
    if (key || this.#hasRenewed || !this.remuda.session.renewsGrant) return key;
    this.#hasRenewed = true;
    await this.remuda.renew();
    return dataKeyOf(this.remuda, generation);
  }

  async #certificates(ids: string[]): Promise<void> {
    const fetch = this.#authors?.verifier.source.fetch;
    const missing = ids.filter((id) => !this.#certified.has(id));
    while (fetch && missing.length > 0) {
      const asked = new Set(missing.splice(0, MAX_LOOKUP));
      for (const id of asked) this.#certified.add(id);
      for (const { user, key, tenure, signature, until, rights } of (await fetch([...asked])).certificates) {
        if (!asked.delete(await certificateId(this.remuda.session.streamId, { user, key, tenure }))) continue;
        await this.write(frame("certificate", utf8(JSON.stringify({ user, key, tenure, signature, until, rights }))));
      }
    }
  }
}
