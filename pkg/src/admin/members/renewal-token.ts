/**
 * The owner's note about one grant, which the client sends back with each later request.
 * With it, any server can tell what `authorize` had answered, and stores nothing for each client.
 */
import type { StreamRecord } from "../base/types.js";
import type { Owner } from "../owner/owner.js";
import { DEFAULT_TTL_MS } from "../provider/grants.js";
import type { Admission } from "./access.js";

export interface RenewalToken {
  streamId: string;
  /** The grant's authorization generation. */
  generation: number;
  expiresAtMs: number;
  /** The member's tag. */
  tag: string;
  /** The digest of the admission. */
  admission: string;
  mac: string;
}

const FORMAT = /^([\da-f]{64})\.(\d{1,15})\.(\d{1,15})\.([\da-f]{24})\.([\da-f]{64})\.([\da-f]{64})$/;

export async function issueToken(owner: Owner, stream: StreamRecord, admitted: Admission): Promise<string> {
  const fields = {
    streamId: owner.streamId,
    generation: Number(stream.authorizationGeneration),
    expiresAtMs: Date.now() + (admitted.ttlMs ?? DEFAULT_TTL_MS),
    tag: await owner.memberTag(admitted.user),
    admission: await admissionDigest(owner, admitted),
  };
  return `${encode(fields)}.${await macOf(owner, fields)}`;
}

/** Null for any other value. It does not check that the owner has issued the token. */
export function parseToken(text: unknown): RenewalToken | null {
  const match = typeof text === "string" && FORMAT.exec(text);
  if (!match) return null;
  const [, streamId = "", generation, expiresAtMs, tag = "", admission = "", mac = ""] = match;
  return { streamId, generation: Number(generation), expiresAtMs: Number(expiresAtMs), tag, admission, mac };
}

export async function isAuthentic(owner: Owner, token: RenewalToken): Promise<boolean> {
  // A comparison of keyed digests reveals nothing by its duration.
  const [given, expected] = [token.mac, await macOf(owner, token)];
  return token.streamId === owner.streamId && (await owner.keyedDigest(given)) === (await owner.keyedDigest(expected));
}

/** Whether `authorize` has named the same user, sign-in and rights as for the token. */
export async function isSameAdmission(owner: Owner, token: RenewalToken, admitted: Admission): Promise<boolean> {
  return token.admission === (await admissionDigest(owner, admitted));
}

/** It leaves out `ttlMs`, which an application may compute from the end of the session. */
function admissionDigest(owner: Owner, admitted: Admission): Promise<string> {
  const { user, sessionId, role, verbs, closeLanes, lanes, documents, group } = admitted;
  const { maxMessageBytes, maxAppendBytesPerSec, maxInFlight, maxLaneCreatesPerMin } = admitted;
  const lists = [verbs, lanes, documents].map((list) => (Array.isArray(list) ? [...list].sort() : list));
  const limits = [maxMessageBytes, maxAppendBytesPerSec, maxInFlight, maxLaneCreatesPerMin].map(String);
  // Devices have stored digests without these rights.
  const added: unknown[] = admitted.readOldEdits === undefined ? [] : [admitted.readOldEdits];
  if (admitted.mayErase) added.push("mayErase");
  const text = JSON.stringify([user, sessionId, role, closeLanes, group, lists, limits, ...added]);
  return owner.keyedDigest(`remuda/admission/v1\n${text}`);
}

function encode({ streamId, generation, expiresAtMs, tag, admission }: Omit<RenewalToken, "mac">): string {
  return [streamId, generation, expiresAtMs, tag, admission].join(".");
}

function macOf(owner: Owner, fields: Omit<RenewalToken, "mac">): Promise<string> {
  return owner.keyedDigest(`remuda/renewal-token/v1\n${encode(fields)}`);
}
