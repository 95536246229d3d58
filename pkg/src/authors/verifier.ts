/** Fetches the certificates that payloads name, and passes both to the verifier in the worker. */

import { authorError } from "../cbqs/author-error.js";
import type { AuthorCheck, AuthorFields, AuthorSubject, Authorship, RecordSigner } from "../cbqs/author-types.js";
import type { Port } from "../cbqs/port.js";
import type { Remuda } from "../cbqs/remuda.js";
import { authorTimeMs } from "../common/message-id.js";
import { later } from "../common/place.js";
import { type CertificateSource, Directory } from "./directory.js";
import { certificateId, decodeEnvelope, MAX_LOOKUP, OWNER_ID } from "./format.js";

/** A null payload is still sealed. */
export type Subject = Omit<AuthorSubject, "payload"> & { payload: Uint8Array | null };

export interface Verdict extends AuthorFields {
  author: string | null;
  authorship: Authorship;
  /** The date that the author has signed. */
  createdAtMs?: bigint;
  /** The payload without its signature. */
  payload: Uint8Array | null;
}

export interface CheckOptions extends Partial<Pick<AuthorCheck, "earlier">> {
  /** Waits for certificates while the client is offline, too. */
  isPatient?: boolean;
}

export class Verifier {
  readonly #directory: Directory;

  constructor(
    private readonly remuda: Remuda,
    readonly source: CertificateSource,
  ) {
    this.#directory = new Directory(remuda, source);
  }

  /** Returns one verdict for each subject. */
  async check(all: Subject[], options: CheckOptions = {}): Promise<Verdict[]> {
    const verdicts = await this.#judge(all, options, "");
    // The signer may have gained the right since its certificate was fetched.
    const refused = all.filter((_, index) => verdicts[index]?.authorship === "removed");
    if (refused.length === 0) return verdicts;
    const through = refused.map(({ place }) => place).reduce(later);
    const again = (await this.#judge(refused, { ...options, earlier: [] }, through)).values();
    return verdicts.map((verdict) => (verdict.authorship === "removed" ? (again.next().value as Verdict) : verdict));
  }

  async #judge(all: Subject[], { isPatient = false, earlier = [] }: CheckOptions, through: string): Promise<Verdict[]> {
    const envelopes = all.map(({ payload }) => payload && decodeEnvelope(payload));
    const ids = new Set(envelopes.flatMap((envelope) => envelope?.certificateId ?? []));
    ids.delete(OWNER_ID);
    const lookups = await this.#directory.find([...ids], isPatient, through);
    const { authority } = await this.source.current();
    const certificates = [...lookups.values()].filter((lookup) => typeof lookup === "object");
    const subjects = all.flatMap(({ lane, messageId, place, carrier, payload, receipt }) =>
      payload ? { lane, messageId, place, carrier, payload, receipt } : [],
    );
    const check = { authority, certificates, earlier, subjects };
    const isNeeded = subjects.length + earlier.length > 0;
    const port: Port<"checkAuthors"> = this.remuda.port;
    const verdicts = (isNeeded ? await port.call("checkAuthors", [check]) : []).values();
    return all.map(({ payload }, index): Verdict => {
      if (!payload) return { payload, author: null, authorship: "unchecked" };
      const [envelope, { author, authorship, signedAtMs }] = [envelopes[index], verdicts.next().value as Verdict];
      const isUnreachable =
        (through || authorship === "unknown-key") && lookups.get(envelope?.certificateId ?? "") === "unchecked";
      const isDated = typeof signedAtMs === "bigint" && (author !== null || authorship === "owner");
      // Each payload owns its buffer, so the application may transfer it.
      return {
        payload: envelope?.content.slice() ?? payload,
        author,
        authorship: isUnreachable && author === null ? "unchecked" : authorship,
        ...(isDated && { createdAtMs: signedAtMs, ...(envelope?.hasDate && { signedAtMs }) }),
      };
    });
  }

  /** Call it when the payload arrives. */
  signerOf(payload: Uint8Array | null): RecordSigner | undefined {
    const envelope = payload && decodeEnvelope(payload);
    return envelope ? { id: envelope.certificateId, receivedAtMs: authorTimeMs(this.remuda) } : undefined;
  }

  /**
   * Of some certificates, those that may no longer write a lane. Each has the time at which it lost the right, or zero if that is unknown.
   * It asks the endpoint, because a provider can hide a revocation.
   */
  async formerWriters(ids: string[], lane: string): Promise<Map<string, number>> {
    const port: Port<"checkAuthors"> = this.remuda.port;
    const { authority } = await this.source.current();
    const rest = ids.filter((id) => id !== OWNER_ID);
    const former = new Map<string, number>();
    while (rest.length > 0) {
      if (!this.source.fetch) throw authorError("client/author-unchecked");
      const asked = rest.splice(0, MAX_LOOKUP);
      const { certificates } = await this.source.fetch(asked);
      const subjects = asked.map((signer) => ({ lane, signer }));
      const verdicts = await port.call("checkAuthors", [{ authority, certificates, earlier: [], subjects }]);
      for (const [index, id] of asked.entries()) if (verdicts[index]?.authorship === "removed") former.set(id, 0);
      for (const certificate of certificates) {
        const id = await certificateId(this.remuda.session.streamId, certificate);
        if (former.has(id)) former.set(id, certificate.revokedAtMs ?? 0);
      }
    }
    return former;
  }

  /** The user of a certificate, if it is for this key and the user has not been removed. */
  async holder(certificateId: string, key: string): Promise<string | null> {
    const found = (await this.#directory.find([certificateId], false)).get(certificateId);
    return typeof found === "object" && found.key === key && found.until === undefined ? found.user : null;
  }
}
