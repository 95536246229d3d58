/** Verifies one receipt, lane proof or snapshot anchor against a trust root. */

import type { Abortable } from "../common/abort.js";
import { isUint8Array } from "../common/binary-types.js";
import { concatenate } from "../common/concatenate.js";
import { hexToBytes } from "../common/hex.js";
import { SCOPED_LIMITS, TOOL } from "./assessment.js";
import type { AuditAssessment, AuditResult, AuditSubject, CoveredRange } from "./assessment-types.js";
import type { Verifier } from "./audit-glue.js";
import type { AuditFinding } from "./audit-types.js";
import { EMPTY, type Encoded, invalid, toBytes, toFixedHex, toPublicKey } from "./bytes.js";
import { appearsToBe, asText } from "./file-kind.js";
import { chainIdOf, Trust, type TrustReport, type TrustRoot } from "./trust.js";

/** What a provider signed. Checkpoints and append receipts have a range. */
export interface ReceiptDescription extends Partial<CoveredRange> {
  kind: "append-receipt" | "checkpoint" | "transition" | "group-receipt" | "retention-anchor" | "key-batch-receipt";
  context: string;
  stream: string;
  digest: string;
  /** The block that it was served at. */
  height: string;
  block: string;
  /** The digest of its predecessor in the stream. */
  previous?: string;
  lane?: string;
  previous_in_lane?: string;
  payload_hash?: string;
  main_stream?: string;
}

export interface ObjectDescription {
  receipt: ReceiptDescription;
  /** What each lane proof claims. Zero records is a proof of absence. */
  lanes: { lane: string; records: number; first?: string; last?: string; root?: string }[];
  /** `lane` is absent for a snapshot of the whole stream. */
  snapshot?: { hash: string; reference: string; generation: string; lane?: string; has_bytes: boolean };
}

/** The description is only a claim unless `result` is `verified`. */
export interface ObjectReport extends ObjectDescription {
  result: AuditResult;
  findings: AuditFinding[];
  subject: AuditSubject;
  trust: TrustReport;
  not_checked: string[];
  tool: AuditAssessment["tool"];
}

/** A trust root that can also name the application key that signs snapshots. */
export interface SnapshotTrustRoot extends TrustRoot {
  /** The key that may sign snapshots. Without it a snapshot is at best `unconfirmed`. */
  applicationKey?: Encoded | undefined;
}

/** Options of `verifyReceipt`, `verifyLaneProof` and `verifySnapshotAnchor`. */
export interface ObjectOptions extends Abortable {
  /** The lane that the object must be about. */
  lane?: Encoded | undefined;
}

/** A checkpoint frame, or a checkpoint and one `LaneProofV1`. */
export type LaneProofInput = Encoded | { checkpoint: Encoded; proof: Encoded };
/** A manifest with its receipt. `bytes` is the stored snapshot. */
export type SnapshotAnchorInput = Encoded | { manifest: Encoded; receipt: Encoded; bytes?: Uint8Array | undefined };

/** Starts the text of an exchanged checkpoint. */
export const CHECKPOINT_PREFIX = "remuda1:";

export function objectBytes(value: Encoded, name: string): Uint8Array {
  const text = isUint8Array(value) ? asText(value) : value;
  return toBytes(typeof text === "string" ? text.replace(CHECKPOINT_PREFIX, "") : value, name);
}

/** Decodes without verifying. `given` is what the user gave, for the error. */
export function describeObject(verifier: Verifier, bytes: Uint8Array, given: Encoded = bytes): ObjectDescription {
  const description = JSON.parse(verifier.checkObject(bytes, EMPTY, EMPTY));
  if (description.receipt) return description;
  throw invalid(
    `this appears to be ${appearsToBe(given)}, but not a whole signed object. Give a receipt, a checkpoint followed by its lane proofs, or a snapshot manifest followed by its receipt`,
  );
}

export async function verifyObject(
  verifier: Verifier,
  input: LaneProofInput | SnapshotAnchorInput,
  root: SnapshotTrustRoot,
  { signal, lane }: ObjectOptions = {},
  required?: "lane proof" | "snapshot manifest",
): Promise<ObjectReport> {
  const { applicationKey, ...pins } = root ?? {};
  const signer = applicationKey === undefined ? EMPTY : hexToBytes(toPublicKey(applicationKey, "the application key"));
  const expectedLane = lane === undefined ? undefined : toFixedHex(lane, "the lane");
  const [parts, content] = partsOf(input);
  const bytes = concatenate(Object.entries(parts).map(([name, part]) => objectBytes(part, `the ${name}`)));
  const { receipt, lanes, snapshot } = describeObject(verifier, bytes, parts.object);
  if (required && !(required === "lane proof" ? lanes[0] : snapshot))
    throw invalid(`this ${receipt.kind} comes without a ${required}`);

  const checker = new Trust(verifier, pins, signal);
  const stream = checker.admits(receipt.stream) ? receipt.stream : (receipt.main_stream ?? receipt.stream);
  const name = { context: receipt.context, stream };
  const [trust, key] = await checker.check(name, undefined, [receipt]);
  const { code, rule, detail, ...checked } = JSON.parse(
    verifier.checkObject(bytes, hexToBytes(key ?? ""), signer, content),
  );
  const description: ObjectDescription = checked;
  const findings = [...trust.mismatches, ...(code ? [{ item: null, code, rule, detail }] : [])];
  const named = snapshot ? [snapshot] : [receipt, ...lanes];
  if (expectedLane && !named.some(({ lane }) => lane === expectedLane)) {
    findings.push({
      item: null,
      code: "protocol/coverage-missing",
      rule: "trust root",
      detail: `it is not about lane ${expectedLane}`,
    });
  }
  const lacksSigner = snapshot !== undefined && signer === EMPTY;
  const isConfirmed = trust.confirmed_by.length > 0 && !lacksSigner;
  return {
    result: verifier.objectResult(findings.length > 0, Boolean(key), isConfirmed) as AuditResult,
    findings,
    subject: { chain_id: chainIdOf(name.context), ...name, provider_key: key ?? null },
    trust,
    ...description,
    not_checked: [
      !key && "the signature: an object does not name its key, so give a provider key or a node",
      lacksSigner && "who signed the manifest: give the application key",
      description.snapshot?.has_bytes === false &&
        "that the snapshot's bytes have the signed hash: they were not given",
      snapshot && "that the snapshot's bytes are what its records make",
      ...(lanes.length > 0
        ? ["that the records you hold make the lane's root; audit a recording for that", ...SCOPED_LIMITS]
        : []),
      "whether the provider also signed a conflicting object",
    ].filter((text) => typeof text === "string"),
    tool: TOOL,
  };
}

function partsOf(
  input: LaneProofInput | SnapshotAnchorInput,
): [parts: Record<string, Encoded>, content?: Uint8Array | undefined] {
  if (typeof input !== "object" || input === null || isUint8Array(input)) return [{ object: input }];
  if ("proof" in input) return [{ checkpoint: input.checkpoint, proof: input.proof }];
  if (input.bytes !== undefined && !isUint8Array(input.bytes))
    throw invalid("a snapshot's `bytes` must be a Uint8Array");
  return [{ manifest: input.manifest, receipt: input.receipt }, input.bytes];
}
