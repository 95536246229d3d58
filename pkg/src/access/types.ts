import type { AuthorsAnswer } from "../cbqs/author-types.js";
import type { EraseAnswer, FileErasure } from "../cbqs/erasure-types.js";
import type { ConnectOptions, DurableAppend, OwnerFacts } from "../cbqs/types.js";
import type { Send } from "../common/retry-after.js";
import type { Sessions } from "../runtime/sign-out/sessions.js";

export type { OwnerFacts };

type Shared = "database" | "storage" | "profile" | "onVoid" | "providerKey" | "readChain" | "worker" | "signal";

/** The options of `connect(url)`. */
export interface AccessOptions extends Pick<ConnectOptions, Shared | "transport"> {
  /** Sent as `Authorization: Bearer`. A function is called before each request. */
  token?: string | (() => string | null | undefined | Promise<string | null | undefined>);
  /** As in `fetch`. The default sends cookies to the page's own origin only. */
  credentials?: "omit" | "same-origin" | "include";
  /** Whose keys and stored data to use. Defaults to the user that the endpoint names. */
  user?: string;
  /**
   * Whether the last user's stored copy shows before the endpoint has confirmed who is signed in. This matters with a cookie
   * or a renewed token. Nothing is sent meanwhile, and changes are set aside if the endpoint names another user.
   *
   * - `offline`: only after a request has failed. This is the default.
   * - `show`: also after three seconds without an answer. This is the default with `user`.
   * - `hide`: never. An offline start then needs the token of the last visit.
   */
  unconfirmed?: "offline" | "show" | "hide";
  /**
   * Asks the user about offline changes that may be from another sign-in. Return true to send them, false to delete them,
   * or anything else to decide at the next start. A page asks with the browser's `confirm` by default.
   */
  onDisputed?: (changes: { sinceMs: number; appends: number; documents: number }) => unknown;
  /**
   * For an application that moves documents. A deleted document with unsent edits stays stored until `discardEdits()`,
   * so that the edits can follow the copy. An open `Y.Doc` of a deleted document keeps its content.
   */
  keepUnsentEdits?: boolean;
  /** Defaults to `reseal`: an append that waited through a key rotation is encrypted again. */
  staleAppends?: "fail" | "reseal";
  /**
   * Opens stored data without any network, for instance to export it after access was denied.
   * `"previous"` opens the stream that the endpoint named before it changed.
   */
  offline?: boolean | "previous";
  /** @internal Gets the token of the first access request. */
  onToken?(token: string | null | undefined): void;
  /** @internal Shared by the attempts of one `connect`. */
  pageStart?: PageStart;
  /** @internal Sends the requests that follow no redirect, in place of `fetch`. */
  send?: Send;
  /** @internal */
  firstRead?: FirstRead;
  /** @internal Shared by the attempts of one `connect`. */
  sessions?: Sessions | undefined;
}

/** @internal What a `connect` shares with the first reader. */
export interface FirstRead {
  /** A document asks for the URL of the reader's module. Undefined if the entry has none, or the client's is at hand. */
  request(): URL | undefined;
  isRequested?: boolean;
  /** Set before the client is created. Absent if only the client can judge this stream. */
  access?: FreshAccess;
}

/** @internal An answer that the endpoint has just given. */
export interface FreshAccess {
  answer: AccessAnswer;
  facts: OwnerFacts;
  /** Asks the endpoint for certificates. */
  lookUp(authorIds: string[]): Promise<AccessAnswer>;
}

/** @internal The first attempt to connect. */
export interface PageStart {
  atMs: number;
  hasBegun?: boolean;
  /** The page signs in by cookie and had a network, so the cached user may have been replaced. */
  mayBeForeign?: boolean;
  /** Nobody was signed in, so the page's edits belong to the user who signs in. */
  isAnonymous?: boolean;
}

/** @internal A `sessionId` from `authorize`. */
export interface SignIn {
  /** Identifies the owner's key. Digests under different keys cannot be compared. */
  name?: string;
  /** Keyed by the owner, so that no script can test a guess. */
  digest: string;
}

/** The JSON that an access endpoint answers. Bytes are hexadecimal, and URLs may be relative to the endpoint. */
export interface AccessAnswer {
  version: 1;
  context: string;
  streamId: string;
  class: "fast" | "standard";
  providerKey: string;
  /** The key that signs erasure orders. An owner without `root` has none. */
  authority?: string;
  /** The base URL of chain reads and the snapshot store. */
  node: string;
  /** The provider's transport URL without TLS. Used on loopback only. */
  endpoint?: string | undefined;
  grant: string;
  /** A grant of the key stream, which the client follows unless `hasAllKeys` is set. */
  keyGrant?: string;
  /** Present for an encrypted stream. `generation` is decimal. */
  dataKeys?: { generation: string; key: string }[];
  /** Every answer has all the data keys that this device may use, so the client does not follow the key stream. */
  hasAllKeys?: boolean;
  user?: string;
  /** Present if the stream has replaced another. */
  redirection?: Redirection;
  /** Present if the stream has verified authors. */
  authors?: AuthorsAnswer;
  /** Absent on a real chain, and in answers that a release before 0.4.0 has cached. */
  facts?: OwnerFacts;
  /** @internal Sent back with later requests. An endpoint that has no `authorize` gives none. */
  renewalToken?: string;
  /** @internal Present if `authorize` has given a `sessionId`. */
  signIn?: SignIn | undefined;
  /** @internal The endpoint has answered this browser's cookies with a 401 since. */
  isSignedOut?: boolean;
  /** @internal Since when, by the device's clock, nothing has shown another sign-in. */
  signedInAtMs?: number;
  /** @internal The endpoint has refused this user since. Its next answer replaces this. */
  refusal?: "client/access-denied" | "client/stream-deleted";
  /** @internal A `connect` has failed with the deletion of this stream, and has named its unsent work. */
  isLossReported?: boolean;
  /** @internal The answer to a request with `eraseFile`. */
  fileErasure?: FileErasure;
  /** @internal The answer to a request with `erase`. */
  erasure?: EraseAnswer;
  /** @internal The client adds the token that obtained this answer. */
  credential?: Credential | undefined;
  /**
   * @internal Written by release 0.4.0: when a page first used this cached answer without knowing who is signed in, and the outbox's last entry then.
   * An append's date cannot serve, because it follows the provider's clock. The next answer replaces this.
   */
  unconfirmed?: [sinceMs: number, lastEntry: number];
}

/** @internal The digests of a token and of the user whom it names. */
export type Credential = [token: string, subject: string];

/** The owner's statement that a stream succeeds others. Clients move their stored data only if it verifies. */
export interface Redirection {
  /** Oldest first. */
  predecessors: Predecessor[];
  issuedAtMs: number;
  /** Ed25519, by the current and earlier admin keys of the last predecessor. */
  signatures: { adminKey: string; signature: string }[];
  /** @internal By stream id: the number that starts its positions. A first stream has none, nor has a successor from 0.7.0 or before. */
  ranks?: Record<string, number>;
  /** @internal Releases before 0.4.0 made no maps, and those through 0.8.0 kept the latest four. */
  places?: SignedMaps;
  /** @internal Long maps, compressed. `places` is then only an outline. It is empty if the client must ask with `wantsPlaces`. */
  packedPlaces?: string;
}

/** @internal The map of each move, oldest first. The keys of the redirection sign them. */
export interface SignedMaps {
  maps: PlaceMap[];
  signatures: Redirection["signatures"];
}

/** @internal Consecutive records whose copies are consecutive too. A standard stream has the epoch zero. */
export type Run = [epoch: number, sequence: number, copyEpoch: number, copySequence: number, count: number];

/** @internal Where the records of a stream are in its successor. The copy has their order. Places are `PlaceKey`s. */
export interface PlaceMap {
  streamId: string;
  /** The records through this place had expired. */
  floor: string;
  /** The runs before this place are left out. */
  known: string;
  runs: Run[];
  /** After a recovery: the last application record of each epoch. */
  ends?: [epoch: number, sequence: number][];
  /** After a recovery: the first digits of the receipt or checkpoint of the latest records, through the last of `ends`. */
  tail?: string;
}

export interface Predecessor {
  streamId: string;
  /** Whether each of its lanes without a name was copied to the lane whose nonce is the old id. */
  isCopiedById: boolean;
}

/** @internal A durable append that a folder remembers. */
export interface Sent {
  entry: bigint;
  /** The lane's id followed by the message id, in hexadecimal. */
  message: string;
  record: DurableAppend;
  /** Present if it was appended to an earlier stream: the place of its copy, or "" if that is unknown. */
  place?: string;
}

/** @internal The methods that a client has only in Node, with a folder. */
export interface SentMethods {
  /** A page of the appends before an entry, newest first. */
  listSent(before: bigint | null): Promise<Sent[]>;
  /** Adds appends of an earlier stream, newest first. They get entries below those that are known. */
  rememberSent(sent: Sent[]): Promise<void>;
}

/** @internal The stored answer for a stream that the endpoint has left. */
export interface FormerAnswer extends AccessAnswer {
  /** Its outbox is empty for good. */
  isDrained?: boolean;
  /** The message ids that it knew have moved. */
  isSentCarried?: boolean;
  /** Written by release 0.6.0: the lane and message id of each sent append that it has copied to the successor. */
  movedAppends?: string[];
  /** The answer for the stream before it. */
  before?: FormerAnswer | null;
}
