/** Calling the application's checks. */
import type { Group } from "../../../generated/mls/remuda_mls.js";
import { bytesToHex } from "../../common/hex.js";
import type { Topic } from "../types.js";
import { mlsError } from "./errors.js";
import { membersOf } from "./group-state.js";
import { idsOf, type StoredMember, toMember } from "./records.js";
import type { MlsPolicy } from "./types.js";

export interface Change {
  sender: StoredMember;
  added: StoredMember[];
  removed: StoredMember[];
}

/** `leavers` are the installations whose request to leave every member has seen. */
export function allows(
  policy: MlsPolicy,
  group: Group,
  { sender, added, removed }: Change,
  leavers: string[] = [],
): boolean {
  if (!added.every((member) => isTrusted(policy, member))) return false;
  if (!policy.checkChange || added.length + removed.length === 0) return true;
  // `group` may be before or after the change.
  const changed = new Set(idsOf([...added, ...removed]));
  const members = [...membersOf(group).filter(({ installation }) => !changed.has(installation)), ...added];
  const change = {
    group: topicOf(group),
    sender: toMember(sender),
    added: added.map(toMember),
    removed: removed.map(toMember),
    members: members.sort((a, b) => (a.installation < b.installation ? -1 : 1)).map(toMember),
    isLeaving: added.length === 0 && idsOf(removed).every((installation) => leavers.includes(installation)),
  };
  return requireBoolean(policy.checkChange(change), "checkChange");
}

export function isTrusted(policy: MlsPolicy, member: StoredMember): boolean {
  return requireBoolean(policy.checkCredential(toMember(member)), "checkCredential");
}

export function topicOf(group: Group): Topic {
  return `00${bytesToHex(group.id())}`;
}

/** A promise is truthy, so an async check would accept everyone. */
function requireBoolean(answer: unknown, name: string): boolean {
  if (typeof answer === "boolean") return answer;
  throw mlsError(
    "processor/not-allowed",
    `\`${name}\` returned ${answer}, but must return true or false synchronously`,
  );
}
