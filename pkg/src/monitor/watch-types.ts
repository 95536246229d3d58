import type { AuditAssessment, AuditResult, AuditSubject } from "../verify/assessment-types.js";
import type { AuditReport } from "../verify/audit-types.js";
import type { StreamAccess } from "./access.js";
import type { MonitorState } from "./receipts.js";

/** Every event has a `message` for people. */
export type WatchEvent = { message: string } & (
  | { type: "started"; subject: AuditSubject; isResumed: boolean }
  /** A part of the recording, which is an audit file. The stored position moves after `onEvent` has taken it. */
  | { type: "recording"; file: Uint8Array<ArrayBuffer>; report: AuditReport & AuditAssessment }
  | { type: "stall" | "recovered" }
  /** Records expired before they were verified. The provider signed that. */
  | { type: "gap" }
  | { type: "warning"; code: string }
  /** `position` is an audit file of the last receipts before the fault. Audit it together with the last recording. */
  | { type: "rollback" | "violation"; code: string; isSigned: boolean; position: Uint8Array<ArrayBuffer> | null }
);

/** Options of `watch`: access to the stream, callbacks, stored state and time limits in milliseconds. */
export interface WatchOptions extends StreamAccess {
  /** It is awaited. If it throws, the watch ends with that error and the position stays. */
  onEvent?: (event: WatchEvent) => unknown;
  /** Called while the subscription is live, with the number of records that this run has verified, saved or not. */
  onProgress?: (records: number) => void;
  /** Holds the position and the provider key between runs. Use one for each stream and set of lanes. */
  state?: MonitorState | undefined;
  /** Follows a consumer group or its dead letters instead of lanes. Following a group takes its leases and settles none. */
  group?: { lane: string; group: string; deadLetters?: boolean } | undefined;
  /** The longest time that verified records wait for their `recording` event. Default 60,000. */
  segmentMs?: number | undefined;
  /** How long the provider may be unreachable, or withhold the stored position. Default 30,000. */
  stallMs?: number | undefined;
  /** Also reports a stall after this long without a verified record. Default: never. */
  idleMs?: number | undefined;
  /** Ends the watch this long after the subscription opened or stalled. Default: never. */
  durationMs?: number | undefined;
}

/** The result that `watch` resolves to after it ends. */
export interface WatchSummary {
  result: AuditResult;
  /** Verified records in this run's recordings. Records next to a resumed position may be counted again. */
  records: number;
  /** Whether the provider was stalled at the end. */
  isStalled: boolean;
}
