/** What an application does with envelopes, in its worker. Both functions answer at once: what they need is in what they are given. */
import type { Topic } from "./types.js";

/** One envelope, and all that may decide about it: everything before it on its topic is in `state`. */
export interface Envelope {
  topic: Topic;
  kind: "group" | "welcome" | "identity";
  /** Its place in its topic. Places have gaps. */
  sequenceId: bigint;
  /** The inner bytes: what is encrypted for the group or installation, or the identity update itself. */
  payload: Uint8Array | null;
  /** The backend's `ServerEnvelope`, as received. */
  envelope: Uint8Array;
  /** The backend's hash of it, which nobody recomputes. */
  messageHash: string;
  /** What the last applied envelope left; null before the first one, and of a welcome. */
  state: Uint8Array | null;
  /** Of a message that this client sent: what `prepare` staged. */
  own: Uint8Array | null;
  /** The identity states that this envelope was blocked on before, by exact place. */
  identities: { inbox: Topic; at: bigint; state: Uint8Array }[];
  /** For a welcome pointer: the first envelope of its `destination`. Anyone may have published it, so authenticate it. */
  pointee?: Envelope;
}

/** A message that becomes deliverable. */
export interface NewMessage {
  /** The same for every copy of it, 64 hex digits. Default: the envelope's hash, which is right for one message per envelope. */
  id?: string;
  /** Default `application`. */
  kind?: "application" | "membership-change";
  content: Uint8Array;
  /** From this time of the device's clock, in milliseconds since 1970, no reader gets the message. An open client then deletes it. */
  disappearsAtMs?: number;
}

/**
 * What became of an envelope. `applied`, `joined` and `rejected` are durable with the position behind them; the others leave the envelope
 * at the head of its topic. A rejection may depend on the topic's prefix, the state and proofs alone, never on time or on what was sent.
 */
export type Outcome =
  | { outcome: "applied"; state: Uint8Array; epoch?: bigint; messages?: NewMessage[]; removesUs?: boolean;
      /** For our own envelope: replaces `Prepared.followUp`, so that welcomes can name the position of their commit. */
      followUp?: Uint8Array[] }
  /** Of a welcome: the group begins behind `anchor`, which only a group's initial state does without. */
  | { outcome: "joined"; group: Topic; anchor?: bigint; epoch: bigint; state: Uint8Array; messages?: NewMessage[] }
  /** Definitively invalid, for a reason of yours up to 65,535. */
  | { outcome: "rejected"; reason: number }
  /** It needs the state of an inbox at exactly this place: it is fetched, and the envelope comes again with it. */
  | { outcome: "blocked"; on: "identity"; inbox: Topic; at: bigint }
  | { outcome: "blocked"; on: "missing-state" | "unsupported" | "unresolved-pointer";
      /** For a welcome's `unresolved-pointer`: the client queries this topic, and the welcome comes again with `pointee`. */
      destination?: Topic }
  | { outcome: "retry" };

/** A message to be sent, and the state that it is sent under. */
export interface Preparation {
  group: Topic;
  epoch: bigint;
  state: Uint8Array | null;
  /** What was given to `Topics.send`. */
  content: Uint8Array;
}

/** Exact bytes, published as they are until it is known what came of them. */
export interface Prepared {
  /** The inner bytes: `GroupMessage.data`. They are an MLS message of the group, or start with the group's id, unless your backend routes them otherwise. */
  data: Uint8Array;
  senderHmac?: Uint8Array;
  shouldPush?: boolean;
  /** `GroupMessage.signature`, which later backends require. */
  signature?: Uint8Array;
  /** The group's new state, such as an advanced ratchet. It is stored with `data` before publishing, and is never rolled back. */
  state?: Uint8Array;
  /** Given back as `own` when the message comes in order. */
  staged?: Uint8Array;
  /** Encoded `ClientEnvelope`s to publish once it is applied: the welcomes of a commit. */
  followUp?: Uint8Array[];
}

/**
 * The application's handlers for incoming envelopes and outgoing messages. Pass them to `serveTopics` in the worker.
 * Both handlers are synchronous.
 */
export interface TopicProcessor {
  /** Applies one envelope. One that throws waits, is told as `processor/failed`, and is attempted again. */
  process(envelope: Envelope): Outcome;
  /** Makes the one attempt of a message. Without it, or when it throws, a message is refused as `send/processor-refused`. */
  prepare?(preparation: Preparation): Prepared;
}
