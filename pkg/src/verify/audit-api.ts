/** The functions of `remuda/verify` over a way to load the verifier. */
import type { Abortable } from "../common/abort.js";
import { type AuditSource, consume } from "./audit-core.js";
import type { Verifier } from "./audit-glue.js";
import type { AuditOptions, AuditReport, EvidencePair } from "./audit-types.js";
import { lazily } from "../common/lazy.js";

export interface VerifyApi {
  /**
   * Judges an audit file item by item, in bounded memory, and answers a report: a file that lies is a verdict, not an error.
   *
   * @throws `client/invalid-argument`, `client/trap`, `client/unexpected`; the signal's reason; what the stream itself throws.
   */
  audit(source: AuditSource, options?: AuditOptions): Promise<AuditReport>;

  /**
   * Judges two provider objects under one key. The code `evidence/…` where they contradict each other, another code where one of
   * them is no object of that key, context and stream, and `null` where both are and get along.
   *
   * @throws `client/trap`, `client/unexpected`; the signal's reason.
   */
  checkEvidence(pair: EvidencePair, options?: Abortable): Promise<string | null>;

  /**
   * Strict Ed25519 (CIP-39 §9.1) over the message itself: every engine answers the same, unlike WebCrypto.
   *
   * @throws `client/trap`, `client/unexpected`; the signal's reason.
   */
  verifySignature(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array, options?: Abortable): Promise<boolean>;
}

export function verifyApi(load: () => Promise<Verifier>): VerifyApi {
  const use = lazily(load);
  return {
    audit: (source, { signal, onProgress } = {}) =>
      use(
        async ({ Audit }) => {
          const audit = new Audit();
          const report = await consume(audit, source, signal, (totalBytes) => {
            const { bytes, items, declaredItems } = audit;
            onProgress?.({ bytes, totalBytes, items, declaredItems: declaredItems ?? null });
          });
          return JSON.parse(report) as AuditReport;
        },
        { signal },
      ),
    checkEvidence: ({ context, streamId, providerKey, a, b }, options) =>
      use((verifier) => verifier.checkEvidence(context, streamId, providerKey, a, b) ?? null, options),
    verifySignature: (publicKey, message, signature, options) =>
      use((verifier) => verifier.verifySignature(publicKey, message, signature), options),
  };
}
