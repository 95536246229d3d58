/**
 * The result of checking who wrote a record.
 *
 * - `verified`: `author` signed it for this stream, lane and message id.
 * - `owner`: the stream's owner wrote it, through `remuda/admin`.
 * - `relayed`: a member or the owner passed it on, and does not claim it.
 * - `unsigned`: it has no signature. The provider's own records have none.
 * - `forged`: its signature is false, or was made for another stream, lane or message id.
 * - `repeated`: this client has seen the same signed record at another place.
 * - `removed`: its signer could not write this lane at this place: after a removal or a downgrade, or never.
 * - `unknown-key`: the access endpoint has no certificate for its key.
 * - `unchecked`: it is still `sealed`, or the client is offline and lacks the certificate. Read it again later.
 */
export type Authorship =
  "verified" | "owner" | "relayed" | "unsigned" | "forged" | "repeated" | "removed" | "unknown-key" | "unchecked";

/** The fields that records have on a stream with `authors`. */
export interface AuthorFields {
  /** The user who signed the record. It is null unless `authorship` is `verified`. */
  author?: string | null;
  authorship?: Authorship;
  /** @internal It is no message and no job, because its signature is missing, false or without the right. */
  isRefused?: true;
  /** @internal The date in a signed payload whose message id has none. */
  signedAtMs?: bigint;
  /** @internal Present on a document's record. */
  signer?: RecordSigner | undefined;
}

/** @internal The certificate that signed a record, and when this device got the record, by the owner's clock. */
export interface RecordSigner {
  id: string;
  receivedAtMs: number;
}

/** The owner's statement that a user holds a key. `spec/AUTHORS.md` has the format. */
export interface AuthorCertificate {
  user: string;
  /** An Ed25519 public key, in hexadecimal. */
  key: string;
  /** How often the user was removed before this certificate was issued. */
  tenure: number;
  signature: string;
  /** Present after a removal: the last place of the stream at which the key speaks for the user. */
  until?: string;
  /** The lanes that the key could write in each stretch of the stream, in hexadecimal. Without it, nothing but `until` limits the key. */
  rights?: string;
  /** @internal When the key lost a right that it has not regained, by the owner's clock. */
  revokedAtMs?: number;
  /** @internal The authority's signature of `until` and `rights`, if an exporter has asked for it. */
  termsSignature?: string;
}

/** The part of an access endpoint's answer that a stream with `authors` adds. */
export interface AuthorsAnswer {
  /** The Ed25519 key that signs the certificates. */
  authority: string;
  /** Whether the stream has had authors since its first record. */
  isStrict: boolean;
  /** Present if writers stamp their snapshots. */
  format?: number;
  /** Counts removals and revocations. A certificate that was fetched under a lower number may have ended since. */
  revision: number;
  /** The caller's own certificate, then those that it asked for. */
  certificates: AuthorCertificate[];
  /** The authority's signature for the snapshot that the request names, if the caller may write its lane. */
  stamp?: string;
  /** @internal The stream's terms with the authority's signature, if an exporter has asked for them. */
  signedTerms?: { terms: string; termsSignature: string };
}

/** @internal A verified certificate as a device stores it. */
export interface StoredCertificate extends AuthorCertificate {
  /** The revision at which its `until` was current. */
  revision: number;
  /** It was fetched after a record at this place, so it lacks no right through there. */
  checked?: string;
}

/** @internal Where a page gets the certificates that its worker asks for. */
export interface CertificateSource {
  /** The latest answer that this device has. It needs no network. */
  current(): Promise<AuthorsAnswer>;
  /** Null for a client without network access. */
  fetch: ((ids: string[]) => Promise<AuthorsAnswer>) | null;
  /** By certificate id. */
  store?: {
    getAll<T>(ids: string[]): Promise<(T | undefined)[]>;
    putAll(rows: [id: string, row: object][]): Promise<void>;
  };
}

/** @internal A payload for the verifier. */
export interface AuthorSubject {
  lane: string;
  messageId: string;
  /** The place of the record, of its batch, or of the snapshot's checkpoint. */
  place: string;
  payload: Uint8Array;
}

/** @internal The verifier's result. */
export interface AuthorVerdict extends Pick<AuthorFields, "isRefused" | "signedAtMs"> {
  author: string | null;
  authorship: Authorship;
  /** The payload without its signature. */
  payload: Uint8Array;
  /** The date that the author has signed. */
  createdAtMs?: bigint;
  /** The id of the certificate that the payload names. */
  signer: string | null;
}
