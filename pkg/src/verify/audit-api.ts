/** The functions of `remuda/verify` over a way to load the verifier. */
import type { Abortable } from "../common/abort.js";
import { type JointFindings, summarize } from "./assessment.js";
import type { AuditAssessment, JointReport } from "./assessment-types.js";
import type { AuditSource } from "./audit-core.js";
import { auditFiles } from "./audit-files.js";
import type { Verifier } from "./audit-glue.js";
import type { AuditOptions, AuditReport, EvidencePair } from "./audit-types.js";
import type { Use } from "../common/lazy.js";
import type { Encoded } from "./bytes.js";
import { verifyObject } from "./objects.js";
import type { LaneProofInput, ObjectOptions, ObjectReport, SnapshotAnchorInput, SnapshotTrustRoot } from "./objects.js";
import type { TrustRoot } from "./trust.js";

export interface VerifyApi {
  /**
   * Judges an audit file item by item, in bounded memory, and answers a report: a file that lies is a verdict, not an error.
   * The file may be gzip, hex or base64. Only `result: "verified"` confirms who signed it.
   *
   * @throws `client/invalid-argument`, `client/trap`, `client/unexpected`; the signal's reason; what the stream itself throws.
   */
  audit(source: AuditSource, options?: AuditOptions): Promise<AuditReport & AuditAssessment>;

  /**
   * Audits each file, and finds forks between files of one chain, stream and key. Progress restarts with each file.
   *
   * @throws `client/invalid-argument`, `client/trap` or `client/unexpected`; the signal's reason; the error of a source
   * stream.
   */
  auditTogether(sources: readonly AuditSource[], options?: AuditOptions): Promise<JointReport>;

  /**
   * The verdict and the result of several files together. Call it after you have replaced a report of `auditTogether`.
   *
   * @throws `client/trap`, `client/unexpected`; the signal's reason.
   */
  summarize(joint: JointFindings, options?: Abortable): Promise<Pick<JointReport, "verdict" | "result">>;

  /**
   * Verifies any object that a provider signs: bare, tagged, in a server frame or as an item of an audit file. Lane proofs or a manifest that
   * come with it are verified too. A forgery is a `result`, not an error.
   *
   * @throws `client/invalid-argument` when the object or the trust root cannot be read; the signal's reason.
   */
  verifyReceipt(receipt: Encoded, trust: SnapshotTrustRoot, options?: ObjectOptions): Promise<ObjectReport>;

  /**
   * Verifies a checkpoint, and that its lane proofs fold into its signed root.
   * A forgery is a `result`, not an error.
   *
   * @throws `client/invalid-argument` if the proof or the trust root cannot be read; the signal's reason.
   */
  verifyLaneProof(proof: LaneProofInput, trust: TrustRoot, options?: ObjectOptions): Promise<ObjectReport>;

  /**
   * Verifies that a snapshot's manifest is signed and bound to an authentic receipt (CIP-39 §15).
   * A forgery is a `result`, not an error.
   *
   * @throws `client/invalid-argument` if the snapshot or the trust root cannot be read; the signal's reason.
   */
  verifySnapshotAnchor(snapshot: SnapshotAnchorInput, trust: SnapshotTrustRoot, options?: ObjectOptions): Promise<ObjectReport>;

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

export function verifyApi(use: Use<Verifier>): VerifyApi {
  return {
    audit: (source, options = {}) => use(async (verifier) => (await auditFiles(verifier, [source], options)).report, options),
    auditTogether: (sources, options = {}) => use(async (verifier) => (await auditFiles(verifier, sources, options)).joint, options),
    summarize: (joint, options) => use((verifier) => summarize(verifier, joint), options),
    verifyReceipt: (receipt, trust, options) => use((verifier) => verifyObject(verifier, receipt, trust, options), options),
    verifyLaneProof: (proof, trust, options) => use((verifier) => verifyObject(verifier, proof, trust, options, "lane proof"), options),
    verifySnapshotAnchor: (snapshot, trust, options) => use((verifier) => verifyObject(verifier, snapshot, trust, options, "snapshot manifest"), options),
    checkEvidence: ({ context, streamId, providerKey, a, b }, options) =>
      use((verifier) => verifier.checkEvidence(context, streamId, providerKey, a, b) ?? null, options),
    verifySignature: (publicKey, message, signature, options) =>
      use((verifier) => verifier.verifySignature(publicKey, message, signature), options),
  };
}
