/** The exports of `remuda/verify` that are the same in browsers and Node.js. */
export { CommonError as RemudaError } from "../common/common-error.js";
export { HEADLINES } from "./assessment.js";
export type * from "./assessment-types.js";
export type { AuditSource } from "./audit-core.js";
export type * from "./audit-types.js";
export type { Encoded } from "./bytes.js";
export type { ChainNode } from "./chain-node.js";
export {
  type DecodeOptions,
  decodeFile,
  type FileDescription,
  type FileEncoding,
  isRecording,
} from "./file-decoding.js";
export type { FileFormat } from "./file-kind.js";
export type {
  LaneProofInput,
  ObjectOptions,
  ObjectReport,
  ReceiptDescription,
  SnapshotAnchorInput,
  SnapshotTrustRoot,
} from "./objects.js";
export type { TrustReport, TrustRoot } from "./trust.js";
