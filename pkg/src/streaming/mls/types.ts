import type { Abortable } from "../../common/abort.js";
import type { DeliveryCursor, Topic, TopicsOptions } from "../types.js";

/** Options of `openMls`: those of `openTopics`, with an MLS worker and this installation's identity. */
export interface MlsOptions extends TopicsOptions {
  /** Makes the application's worker, which calls `serveMls` of `remuda/streaming/mls/worker`. */
  worker: () => Worker;
  /**
   * The content of this installation's basic credential. Text is encoded as UTF-8.
   * A function receives the installation id, so that your server can certify it. The first value is stored for good.
   */
  identity: Identity | ((installation: string) => Identity | Promise<Identity>);
}

/** The content of an MLS basic credential, such as a user id. Text is encoded as UTF-8. */
export type Identity = string | Uint8Array;

/** One device in a group. */
export interface Member {
  /** Its Ed25519 signature key, 64 hex digits. Others invite it by this id. */
  installation: string;
  /** The content of its credential. Only `checkCredential` makes it trustworthy. */
  identity: Uint8Array;
}

/** The members that a commit adds and removes, for `MlsPolicy.checkChange` to accept or refuse. */
export interface MembershipChange {
  group: Topic;
  sender: Member;
  added: Member[];
  removed: Member[];
}

/**
 * The application's rules. Every member must get the same answer at any time, or the group splits.
 * A function that throws postpones an incoming message.
 */
export interface MlsPolicy {
  /** Whether this signature key may use this identity. */
  checkCredential(member: Member): boolean;
  /** Whether the sender may make this change. By default every member may add and remove. */
  checkChange?(change: MembershipChange): boolean;
}

/** The epoch and members of an MLS group as this installation knows them, from `MlsClient.groupInfo`. */
export interface GroupInfo {
  group: Topic;
  epoch: bigint;
  /** False after this installation was removed. */
  isMember: boolean;
  members: Member[];
}

/** A decrypted message or a membership change. MLS has authenticated `sender`. */
export type MlsMessage = { id: string; group: Topic; sender: Member; deliveryCursor: DeliveryCursor } & (
  | { kind: "application"; content: Uint8Array }
  | { kind: "membership-change"; added: Member[]; removed: Member[] }
);

/** Selects the groups that `MlsClient.messages` and `MlsClient.replay` read. */
export interface MlsMessagesOptions extends Abortable {
  /** Default: every group, including those joined later. */
  groups?: readonly Topic[];
}
