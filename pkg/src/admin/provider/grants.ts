/** Issuing grants (§7). */
import { derivedNonce } from "../../access/succession/lineage.js";
import type { Predecessor } from "../../access/types.js";
import { invalid, isName, toId } from "../../common/arguments.js";
import { laneNonce } from "../../yjs/lanes.js";
import { checkSecret, publicKeyHex } from "../base/keys.js";
import type { StreamRecord, Verb, Whole } from "../base/types.js";
import { grantNonce, type Holder, memberTag } from "./grant-nonce.js";
import type { Platform } from "./platform.js";

const HOUR_MS = 3_600_000;
export const DEFAULT_TTL_MS: number = HOUR_MS;
export const DEFAULT_VERBS: readonly Verb[] = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "LANE_ADMIN"];

/** The rights that a grant gives. */
export interface Permissions {
  /** Defaults to all but `GROUP_ADMIN` and `REDRIVE`. A reader needs `CONSUME` and `REPLAY`, and a worker also `ACKNOWLEDGE`. */
  verbs?: readonly Verb[];
  /** Names or ids. Without `lanes` and `documents`, the grant covers every lane. */
  lanes?: readonly string[] | "all";
  /** Names of Yjs documents, whose lanes are added to `lanes`. */
  documents?: readonly string[];
  /**
   * With false, `LANE_ADMIN` creates lanes but closes none: `closeLane` throws `provider/verb-denied`. Defaults to the `role`'s value,
   * and to true in `issueGrant`. CIP-39 has no such right, so only Remuda's provider enforces it.
   */
  closeLanes?: boolean;
  /**
   * Whether it gets the edits of a document that an old snapshot covers. They hold deleted text, and an export needs them.
   * Defaults to true for the role `admin`, and otherwise to false.
   */
  readOldEdits?: boolean;
  /**
   * Whether the access endpoint erases messages for it: the user's own, or any for the role `admin`.
   * It needs a stream with authors, and the operator token. Defaults to false.
   */
  mayErase?: boolean;
  /** A name or id. Defaults to every group. */
  group?: string;
  /** Defaults to one hour. At most one day. */
  ttlMs?: number;
  /** Defaults to the stream's limit. */
  maxMessageBytes?: number;
  /** For all of the user's devices together. Defaults to the stream's limit. */
  maxAppendBytesPerSec?: Whole;
  /** Leases held at once. Defaults to 64. */
  maxInFlight?: number;
  /** For all of the user's devices together. Defaults to 256, the maximum. */
  maxLaneCreatesPerMin?: number;
}

/** The client that a grant is for, and the rights that it gets. */
export interface GrantRequest extends Permissions {
  /** The client's Ed25519 public key. */
  holderKey: string | Uint8Array;
  /** The client's X25519 public key. Required for an encrypted stream. */
  memberKey?: string | Uint8Array;
  /** Grants for one user share one quota. The grant does not reveal the id. Without it, each holder key has a share. */
  user?: string;
}

/** The stream and the secrets that `issueGrant` needs to sign a grant without the network. */
export interface Issuer {
  context: string;
  /** The stream's current record. */
  stream: StreamRecord;
  adminSeed: string;
  /** The secret that hides `user` in a grant. Pass `keys.root` to match the access endpoint. Defaults to `adminSeed`. */
  root?: string;
}

export function issueGrant(
  { use }: Platform,
  { context, stream, adminSeed, root }: Issuer,
  request: GrantRequest,
  providerLagMs = 0,
  predecessors: readonly Predecessor[] = [],
  holder: Holder = "member",
): Promise<Uint8Array> {
  return use(async (wasm) => {
    const { documents, lanes = documents ? [] : "all", group, memberKey, ttlMs = DEFAULT_TTL_MS } = request;
    const { closeLanes = true, readOldEdits = false, mayErase = false, user } = request;
    const { streamId, config } = stream;
    if (typeof closeLanes !== "boolean") throw invalid("closeLanes", "true or false", closeLanes);
    if (typeof readOldEdits !== "boolean") throw invalid("readOldEdits", "true or false", readOldEdits);
    if (typeof mayErase !== "boolean") throw invalid("mayErase", "true or false", mayErase);
    if (user !== undefined && (typeof user !== "string" || !user))
      throw invalid("user", "a string that is not empty", user);
    if (!Number.isInteger(ttlMs) || ttlMs <= 0 || ttlMs > 24 * HOUR_MS)
      throw invalid("ttlMs", "from 1 to 86,400,000", ttlMs);
    if (lanes !== "all" && !Array.isArray(lanes)) throw invalid("lanes", 'a list or "all"', lanes);
    if (documents !== undefined && !Array.isArray(documents)) throw invalid("documents", "a list", documents);
    if (stream.encrypted && !memberKey) throw invalid("memberKey", "a public key for an encrypted stream", memberKey);
    const laneOf = (nonce: string | undefined): string => wasm.laneId({ streamId, laneNonce: nonce });
    const digest = (name: string): string => wasm.nameDigest(name.normalize());
    const nonces = await Promise.all(
      (documents ?? []).flatMap((name) => [laneNonce(name, "document"), laneNonce(name, "awareness")]),
    );
    const tag = user && (await memberTag(checkSecret(root ?? adminSeed, root ? "root" : "adminSeed"), streamId, user));
    // A provider that is behind would refuse the grant as not yet valid. One that is ahead must not extend it.
    const nowMs = Date.now() - providerLagMs;
    const fields = {
      context,
      streamId,
      authorizationGeneration: stream.authorizationGeneration,
      grantNonce: grantNonce({ closeLanes, readOldEdits, mayErase }, holder, tag),
      holderSigningKey: publicKeyHex(request.holderKey, "holderKey"),
      holderHpkeKey: memberKey ? publicKeyHex(memberKey, "memberKey") : null,
      verbs: request.verbs ?? DEFAULT_VERBS,
      laneScope:
        lanes === "all"
          ? lanes
          : [
              ...lanes.map((lane) => (isName(lane) ? laneOf(digest(lane)) : toId(lane, "lanes", true))),
              ...nonces.map((nonce) => laneOf(nonce && derivedNonce(predecessors, nonce))),
            ],
      groupScope: isName(group) ? digest(group) : (group ?? "all"),
      notBeforeMs: nowMs,
      expiresAtMs: nowMs + ttlMs,
      maxMessageBytes: request.maxMessageBytes ?? config.maxMessageBytes,
      maxAppendBytesPerSec: request.maxAppendBytesPerSec ?? config.maxAppendBytesPerSec,
      maxInFlight: request.maxInFlight ?? 64,
      maxLaneCreatesPerMin: request.maxLaneCreatesPerMin ?? 256,
    };
    const grant = wasm.signGrant(fields, adminSeed);
    // A wrong admin key or an excessive limit fails here, not later in a user's browser.
    wasm.verifyGrant(grant, { context, stream, nowMs });
    return grant;
  });
}
