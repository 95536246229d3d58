import type { AuthorsAnswer } from "../authors/types.js";
import type { ConnectOptions } from "../cbqs/types.js";

type Shared = "database" | "storage" | "profile" | "onVoid" | "providerKey" | "readChain" | "worker" | "signal";

/** The options of `connect(url)`. */
export interface AccessOptions extends Pick<ConnectOptions, Shared> {
  /** Sent as `Authorization: Bearer`. A function is called before each request. */
  token?: string | (() => string | null | undefined | Promise<string | null | undefined>);
  /** As in `fetch`. The default sends cookies to the page's own origin only. */
  credentials?: "omit" | "same-origin" | "include";
  /** Whose keys and stored data to use. Defaults to the user that the endpoint names. */
  user?: string;
  /** Defaults to `reseal`: an append that waited through a key rotation is encrypted again. */
  staleAppends?: "fail" | "reseal";
  /**
   * Opens stored data without any network, for instance to export it after access was denied.
   * `"previous"` opens the stream that the endpoint named before it changed.
   */
  offline?: boolean | "previous";
}

/** The JSON that an access endpoint answers. Bytes are hexadecimal, and URLs may be relative to the endpoint. */
export interface AccessAnswer {
  version: 1;
  context: string;
  streamId: string;
  class: "fast" | "standard";
  providerKey: string;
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
  /** Absent on a real chain, and in the answers of releases before 0.4.0. */
  facts?: OwnerFacts;
}

/** The owner's word on a stream. A client waits while the provider's record disagrees with it. */
export interface OwnerFacts {
  class: "fast" | "standard";
  providerKey: string;
  /** The key that signs key batches. Null if the stream is not encrypted. */
  rotationKey: string | null;
  /** Every admin key that the stream has had. Null if the owner does not know the earlier ones. */
  adminKeys: string[] | null;
}

/** The owner's statement that a stream succeeds others. Clients move their stored data only if it verifies. */
export interface Redirection {
  /** Oldest first. */
  predecessors: Predecessor[];
  issuedAtMs: number;
  /** Ed25519, by the current and earlier admin keys of the last predecessor. */
  signatures: { adminKey: string; signature: string }[];
}

export interface Predecessor {
  streamId: string;
  /** Whether each of its lanes without a name was copied to the lane whose nonce is the old id. */
  isCopiedById: boolean;
}

/** @internal The stored answer for a stream that the endpoint has left. */
export interface FormerAnswer extends AccessAnswer {
  leftAtMs?: number;
  /** Its outbox is empty for good. */
  isDrained?: boolean;
  /** The answer for the stream before it. */
  before?: FormerAnswer | null;
}
