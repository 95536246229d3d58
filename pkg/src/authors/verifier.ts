/** Decides who signed a payload. */
import type { Remuda } from "../cbqs/remuda.js";
import { hexToBytes } from "../common/hex.js";
import type { PlaceKey } from "../snapshots/types.js";
import { type CertificateSource, Directory, type Lookup } from "./directory.js";
import { decodeEnvelope, type Envelope, OWNER_ID, RELAYED, SNAPSHOT, signedMessage } from "./format.js";
import type { AuthorFields, Authorship } from "./types.js";

export interface Subject {
  lane: string;
  messageId: string;
  payload: Uint8Array | null;
  place: PlaceKey;
  isSnapshot?: boolean;
}

export interface Verdict extends Required<AuthorFields> {
  /** The payload without its signature. */
  payload: Uint8Array | null;
}

export class Verifier {
  readonly #directory: Directory;

  constructor(
    private readonly remuda: Remuda,
    private readonly source: CertificateSource,
  ) {
    this.#directory = new Directory(remuda, source);
  }

  /** Returns one verdict for each subject. It does not look for repeats. */
  async check(subjects: Subject[], isPatient = false): Promise<Verdict[]> {
    const envelopes = subjects.map(({ payload }) => payload && decodeEnvelope(payload));
    const ids = new Set(envelopes.flatMap((envelope) => envelope?.certificateId ?? []));
    ids.delete(OWNER_ID);
    const certificates = await this.#directory.find([...ids], isPatient);
    const { authority } = await this.source.current();
    return Promise.all(
      subjects.map(async (subject, index): Promise<Verdict> => {
        const { payload } = subject;
        const envelope = envelopes[index];
        if (!envelope) return { payload, author: null, authorship: payload ? "unsigned" : "unchecked" };
        const certificate = certificates.get(envelope.certificateId);
        const authorship = await this.#judge(subject, envelope, certificate, authority);
        const author = authorship === "verified" && typeof certificate === "object" ? certificate.user : null;
        // Each payload owns its buffer, so the application may transfer it.
        return { payload: envelope.content.slice(), author, authorship };
      }),
    );
  }

  /** The user of a certificate, if it is for this key and the user has not been removed. */
  async holder(certificateId: string, key: string): Promise<string | null> {
    const found = (await this.#directory.find([certificateId], false)).get(certificateId);
    return typeof found === "object" && found.key === key && found.until === undefined ? found.user : null;
  }

  /** `certificate` is undefined for the owner. */
  async #judge(
    { lane, messageId, place, isSnapshot = false }: Subject,
    envelope: Envelope,
    certificate: Lookup | undefined,
    authority: string,
  ): Promise<Authorship> {
    if (isSnapshot ? envelope.kind !== SNAPSHOT : envelope.kind > RELAYED) return "forged";
    if (typeof certificate === "string") return certificate;
    const { worker, setup } = this.remuda;
    const message = signedMessage({ streamId: setup.options.streamId, lane, messageId }, envelope);
    const key = hexToBytes(certificate?.key ?? authority);
    if (!(await worker.send("verifySignature", [key, message, envelope.signature.slice()]))) return "forged";
    if (certificate?.until !== undefined && place > certificate.until) return "removed";
    if (envelope.kind === RELAYED) return "relayed";
    return certificate ? "verified" : "owner";
  }
}
