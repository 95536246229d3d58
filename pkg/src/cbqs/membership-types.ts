/** The values that `remuda::membership` takes and gives. That module explains them. */
import type { Status } from "./types.js";

export type Purpose = "Renewal" | "Rights" | "Stream" | "User" | "Act" | "LookUp" | "Probe";
export type Timer = "Rights" | "Stream" | "Retry";

export type Input =
  | { type: "StartedUnconfirmed" | "Changed" | "RenewalWanted" | "Finished" | "StreamDoubted" }
  /** Its only output is `Ask`, if the page may make that request now. */
  | { type: "Permits"; purpose: Purpose }
  | { type: "Elapsed"; timer: Timer }
  | { type: "Answered"; purpose: Purpose; known: object; answer: object }
  | { type: "Checked"; isCurrent: boolean; hasNewOrders: boolean }
  | { type: "Relayed"; isRenewed: boolean }
  | {
      type: "Failed";
      purpose: Purpose;
      code: string;
      isForbidden: boolean;
      hasReply: boolean;
      namesOtherUser: boolean;
      pauseMs: number;
    };

export interface Ask {
  type: "Ask";
  name: Purpose;
  /** The request's timeout. */
  ms: number;
}

export type Output =
  | Ask
  | { type: "Wait"; name: Timer; ms: number }
  /** `ms` is the endpoint's pause. `isSet` marks the first failure. */
  | { type: "BackOff"; name: Timer; ms: number; isSet: boolean }
  | { type: "Refuse"; name: "Closed" | "OtherUser" | "OtherStream" | "RolledBack" }
  /** `isSet` means "for all tabs", "another tab may take over" and "for another user". */
  | { type: "Suspend" | "Failing" | "Halt"; isSet: boolean }
  | { type: "Adopt" | "Confirm" | "Finish" | "Renewed" | "Abandon" | "ReplaceGrant" | "Hold" | "NoteRefusal" }
  | { type: "Report" | "RenewByLeader" | "LookUpByLeader" | "AskNodes" | "HaltIfDeleted" };

/** The part of a situation that only the client of an access endpoint has. */
export interface EndpointSituation {
  hasEndpoint: true;
  hasToken: boolean;
  canCheck: boolean;
  canHold: boolean;
  ownerOffsetMs: number | undefined;
}

export interface Situation extends Partial<EndpointSituation>, Pick<Status, "connection" | "clockOffsetMs"> {
  isReachable: boolean;
  leads: boolean;
}

export interface Step {
  state: Uint8Array;
  outputs: Output[];
}

export interface OrderCursor {
  last: string;
  listed: number;
  announced: number;
}

export interface OrderReading {
  stored: OrderCursor | null | undefined;
  announced: number;
  occasion: "Answer" | "Claim" | "Erasure";
}

export interface OrderPage {
  last: string | undefined;
  count: number;
  isApplied: boolean;
}

export interface NextOrders {
  cursor: OrderCursor | null;
  /** Null at the end of the reading. */
  after: string | null;
  failure: string | null;
}
