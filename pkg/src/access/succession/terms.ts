/** The owner's facts that an export needs and that no record shows. `spec/EXPORTS.md` has the format. */
import { certificateId, OWNER_ID, sign } from "../../authors/format.js";
import type { AuthorCertificate, AuthorsAnswer } from "../../cbqs/author-types.js";
import { concatenate } from "../../common/concatenate.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { PlaceKey } from "../../common/place.js";
import type { Predecessor, Redirection } from "../types.js";
import { copyThrough } from "./place-map.js";

/** Starts the `authorIds` of a request for signed terms. The challenge and the ids of certificates follow. */
export const TERMS_REQUEST = "fffffffffffffffffffffffffffffffe";
const LAST_PLACE = "ffffffffffffffffffffffffffffffff";

export interface Terms {
  isStrict: boolean;
  copy?: Copy;
}

/** How a stream has replaced earlier ones. */
export interface Copy {
  predecessors: Predecessor[];
  /** When the latest copy was finished. */
  atMs: number;
  /** The last copied record. Empty if there is none, or if it is unknown. */
  through: PlaceKey;
  /** Whether one of the moves was a recovery. Null if the owner does not know. */
  isRestored: boolean | null;
  /** Records had expired before one of the moves. */
  hasExpired: boolean;
  /** One recovery had no backup. */
  isLost: boolean;
}

/** `Terms` as JSON. */
export function termsOf(isStrict: boolean, redirection: Redirection | undefined): string {
  if (!redirection) return JSON.stringify({ isStrict });
  const { predecessors, issuedAtMs, places } = redirection;
  const maps = places?.maps ?? [];
  const recoveries = maps.filter(({ ends }) => ends);
  const copy: Copy = {
    predecessors,
    atMs: issuedAtMs,
    through: copyThrough(maps.at(-1)?.runs ?? [], LAST_PLACE),
    isRestored: recoveries.length > 0 || (maps.length < predecessors.length ? null : false),
    hasExpired: maps.some(({ floor }) => floor !== ""),
    isLost: recoveries.some(({ tail }) => tail === undefined),
  };
  return JSON.stringify({ isStrict, copy });
}

/** Adds the authority's signatures of the stream's terms, and of each certificate's rights. */
export async function signTerms(
  answer: AuthorsAnswer,
  challenge: string,
  { key, streamId, redirection }: { key: CryptoKey; streamId: string; redirection: Redirection | undefined },
): Promise<AuthorsAnswer> {
  const encoder = new TextEncoder();
  const signatureOf = async (id: string, text: string): Promise<string> => {
    const parts = [
      encoder.encode("remuda/export-terms/v1\n"),
      hexToBytes(streamId + challenge + id),
      encoder.encode(text),
    ];
    return bytesToHex(await sign(key, concatenate(parts)));
  };
  const signRights = async (certificate: AuthorCertificate): Promise<AuthorCertificate> => {
    const text = JSON.stringify([certificate.until, certificate.rights]);
    return { ...certificate, termsSignature: await signatureOf(await certificateId(streamId, certificate), text) };
  };
  const terms = termsOf(answer.isStrict, redirection);
  return {
    ...answer,
    signedTerms: { terms, termsSignature: await signatureOf(OWNER_ID, terms) },
    certificates: await Promise.all(answer.certificates.map(signRights)),
  };
}
