/** The member list in the owner's state. These functions change the state that they are given, and store nothing. */
import { invalid } from "../../common/arguments.js";
import { RemudaError } from "../../common/error.js";
import { adminError } from "../base/error.js";
import type { StoredMember, StreamState } from "./state.js";

export function checkUser(user: string): string {
  if (typeof user === "string" && user && user.length <= 256) return user;
  throw invalid("user", "a string of 1 to 256 characters", user);
}

export function checkUsers(users: readonly string[], name: string): string[] {
  if (!Array.isArray(users)) throw invalid(name, "a list of users", users);
  return users.map(checkUser);
}

/** Finds or adds a member. */
export function memberOf(state: StreamState, user: string): StoredMember {
  const known = state.members.find((it) => it.user === user);
  const member = known ?? { user: checkUser(user), memberKeys: [], isRemoved: false };
  if (!known) state.members.push(member);
  return member;
}

/** Throws unless the state lets this user in. */
export function requireAdmitted(state: StreamState, user: string): void {
  const member = state.members.find((it) => it.user === user);
  if (member?.isRemoved) throw adminError("admin/member-removed");
  if (!member && state.isListOnly) throw adminError("admin/member-unlisted");
}

/** A mistyped name must not pass for a removal. */
export function neverAdmitted(user: string): RemudaError {
  const cause = `${JSON.stringify(user)} has never been a member, so nobody was removed`;
  const fix = "Check the spelling. To refuse this user in advance, pass `force: true` or --force";
  return RemudaError.client("client/invalid-argument", `${cause}. ${fix}`);
}

/** An outdated state may lack a member. */
export function mayHaveAdmitted({ members, isStale, isDoubted }: StreamState, user: string): boolean {
  return Boolean(isStale || isDoubted) || members.some((member) => member.user === user);
}

export type Standing = Pick<StoredMember, "isRemoved" | "readmissions">;

/** How many times the user was removed or readmitted. Of two states, the one with more has the later decision. */
export function decisionCount({ isRemoved, readmissions = 0 }: Standing): number {
  return 2 * readmissions + Number(isRemoved);
}

export function markAdmitted(standing: Standing): void {
  if (standing.isRemoved) standing.readmissions = (standing.readmissions ?? 0) + 1;
  standing.isRemoved = false;
}

export function markRemoved(state: StreamState, user: string): void {
  if (state.members.some((it) => it.user === user && !it.isRemoved))
    state.authors?.removals.push({ user, until: null });
  const member = memberOf(state, user);
  member.memberKeys = [];
  delete member.devices;
  delete member.formerKeys;
  member.isRemoved = true;
}

/** Makes `users` the only admitted members, and the state current. */
export function confirmList(state: StreamState, users: string[], admitsNew: boolean): void {
  const listed = new Set(users);
  for (const { user } of state.members) if (!listed.has(user)) markRemoved(state, user);
  for (const user of listed) markAdmitted(memberOf(state, user));
  delete state.isStale;
  delete state.isDoubted;
  if (admitsNew) delete state.isListOnly;
  else state.isListOnly = true;
}
