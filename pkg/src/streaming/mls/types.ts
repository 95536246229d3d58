import type { Abortable } from "../../common/abort.js";
import type { DeliveryCursor, SendStatus, Topic, TopicsOptions, WorkerThread } from "../types.js";

/** Options of `openMls`: those of `openTopics`, with an MLS worker and this installation's identity. */
export interface MlsOptions extends TopicsOptions {
  /** Makes the application's worker, which calls `serveMls` of `remuda/streaming/mls/worker`. In Node it is a worker thread. */
  worker: () => Worker | WorkerThread;
  /**
   * The content of this installation's basic credential. Text is encoded as UTF-8.
   * A function receives the installation id, so that your server can certify it. The first value is stored for good.
   */
  identity: Identity | ((installation: string) => Identity | Promise<Identity>);
  /**
   * The format of a new installation and of new groups. Default `plain`. Existing ones keep theirs, and both work together.
   * With `xmtp`, the credential is XMTP's protobuf message, and a group's id is a public key that signs its envelopes.
   * `identity` must then be UTF-8 text.
   */
  envelopes?: "plain" | "xmtp";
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
  /** The members after the change, sorted by installation. */
  members: Member[];
  /**
   * True if the change only removes members who called `leave`. A member cannot commit its own removal, so `sender` is the
   * one who does it for them. It is false once another member was added after their request.
   */
  isLeaving: boolean;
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
  /** False after this installation was removed, left or forgot the group. */
  isMember: boolean;
  members: Member[];
  /** `out-of-step`: no other member has been readable since `problem`. Messages stay queued until one is. */
  state: "active" | "out-of-step" | "removed" | "left";
  /** The sign of a split. It stays until every member has been heard, removed or invited again. */
  problem: GroupProblem | null;
  /** The numbers of own messages from just before the latest split. Members may lack them. It stays after a repair. */
  unread: { first: bigint; last: bigint } | null;
  /** How many messages of other members expired before this installation read them, at least. It rises when the next one arrives. */
  missed: number;
  /** Installations that have sent nothing readable since their invitation, or since `problem`. */
  unheard: string[];
  /** Installations that have left, and whose removal is not committed yet. */
  leaving: string[];
}

/** A sign that members no longer share one group state. A forged envelope can look like `missed-commit` or `diverged`. */
export interface GroupProblem {
  /**
   * - `missed-commit`: an envelope has a later epoch.
   * - `diverged`: an envelope of this epoch cannot be decrypted.
   * - `refused-commit`: a member's commit is invalid, or your checks refused it.
   * - `missed-messages`: more than 100,000 messages of one sender expired unread.
   * - `lost-commit`: the backend no longer has the last commit, so members who were away cannot follow.
   */
  cause: "missed-commit" | "diverged" | "refused-commit" | "missed-messages" | "lost-commit";
  /** Where it was noticed in the group's topic. */
  sequenceId: bigint;
}

/** A queued or refused send, from `MlsClient.outbox`. A commit without installations is a key update. */
export type MlsUnsentEntry = SendStatus &
  ({ kind: "message"; content: Uint8Array } | { kind: "commit"; add: string[]; remove: string[] } | { kind: "leave" });

/** The events of `MlsClient`, by name. Every tab gets them. */
export interface MlsEvents {
  /** A welcome has added this installation to a group. */
  joined: CustomEvent<GroupInfo & { invitedBy: Member }>;
  /** The epoch, members, state or problem of a group changed. */
  group: CustomEvent<GroupInfo>;
}

/** A decrypted message or a membership change. MLS has authenticated `sender`. */
export type MlsMessage = {
  id: string;
  group: Topic;
  sender: Member;
  deliveryCursor: DeliveryCursor;
  /** When the backend stored it, or else when this device processed it. It is not authenticated. Null if release 0.2.0 stored it. */
  sentAtMs: number | null;
} & ({ kind: "application"; content: Uint8Array } | { kind: "membership-change"; added: Member[]; removed: Member[] });

/** Selects the groups that `MlsClient.messages` and `MlsClient.replay` read. */
export interface MlsMessagesOptions extends Abortable {
  /** Default: every group, including those joined later. */
  groups?: readonly Topic[];
}
