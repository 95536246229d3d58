/** Turns a queued send into the bytes to publish. */
import { type Group, Installation } from "../../../generated/mls/remuda_mls.js";
import { bytesToHex, hexToBytes } from "../../common/hex.js";
import type { Prepared } from "../processor.js";
import type { NumberedPreparation } from "../strict.js";
import { mlsError } from "./errors.js";
import { signed } from "./group-key.js";
import { membersOf, type Notes, readNotes, saveState, withGroup } from "./group-state.js";
import type { Keys } from "./keys.js";
import { stateCount } from "./message-count.js";
import { allows } from "./policy.js";
import {
  type Basis,
  type CommitIntent,
  consume,
  decode,
  encode,
  type Intent,
  type Invitation,
  idsOf,
  type StoredMember,
} from "./records.js";
import { PROBE } from "./splits.js";
import type { MlsPolicy } from "./types.js";

/** Leaves room for framing in the backend's envelope of 1 MiB. */
const MAX_ENVELOPE_BYTES = 1_000_000;
/** All welcomes of a commit are stored in one row until they are published. */
const MAX_WELCOMES_BYTES = 64 * 2 ** 20;
/** A key package without its leaf: the init key, the signature and their framing. */
const PACKAGE_OVERHEAD_BYTES = 100;
/** An upper bound for a welcome without its leaves: one secret, the group info and the committer's path. */
const WELCOME_OVERHEAD_BYTES = 2_000;
/** A commit encrypts at most one path secret of this size for each member. */
const PATH_SECRET_BYTES = 82;
/** An invitee deletes a replaced key package after 30 days. This leaves time to deliver the welcome. */
const MAX_INVITATION_AGE_MS = 7 * 86_400_000;

/** Stored with an attempt. The body is the plaintext of a message, or the welcome of a commit. */
export interface Staged {
  type: "message" | "commit" | "leave";
  epoch: string;
  /** The send's number, for a message or a commit that invites nobody. */
  number?: string;
  /** The id of a message. */
  id?: string | undefined;
  removed?: StoredMember[];
  /** The key package reference of each invitee. */
  references?: Record<string, string>;
  isProbe?: boolean;
  /** A probe that is sent in place of a held message. */
  isInterim?: boolean;
  isCommitLost?: boolean;
  isDeclining?: boolean;
}

interface Plan {
  add: Invitation[];
  removed: StoredMember[];
}

export class Sender {
  readonly #keys: Keys;
  readonly #policy: MlsPolicy;

  constructor(keys: Keys, policy: MlsPolicy) {
    this.#keys = keys;
    this.#policy = policy;
  }

  /** An isolated installation may have missed a removal, so its messages wait for an answer to its probe. */
  holds({ state, content }: NumberedPreparation): boolean {
    const problem = state && readNotes(state)[0].problem;
    return Boolean(problem?.isIsolated && problem.hasProbed) && decode<Intent>(content)[0].type === "message";
  }

  /** Returns null for upkeep that another member has done already. */
  prepare({ group: topic, number, state, content }: NumberedPreparation): Prepared | null {
    if (!state) throw mlsError("processor/not-a-member", topic);
    const prepared = this.#encrypt(number, state, content);
    return prepared && signed(prepared, readNotes(state)[0].root);
  }

  #encrypt(number: bigint, state: Uint8Array, content: Uint8Array): Prepared | null {
    const [intent, body] = decode<Intent>(content);
    return withGroup(state, (group, notes) => {
      const epoch = String(group.epoch());
      if (intent.type === "commit") {
        const plan = this.plan(group, notes, intent);
        return this.#commit(group, notes, plan, plan.add.length === 0 ? { number: String(number) } : {});
      }
      if (intent.type === "upkeep") {
        const [removed, isCommitLost = false] = [this.removableLeavers(group, notes), intent.isCommitLost];
        const isNeeded = removed.length > 0 || notes.owesCommit || notes.hasLaggard || isCommitLost;
        return isNeeded ? this.#commit(group, notes, { add: [], removed }, { isCommitLost }) : null;
      }
      if (intent.type === "leave") {
        requireSameMembership(notes, intent.basis);
        if (!intent.isDeclining) this.requireRemovable(group, notes);
        const data = group.leave(this.#keys.signer);
        const staged = encode<Staged>({ type: "leave", epoch, isDeclining: intent.isDeclining });
        return { data, state: saveState(group, notes), staged };
      }
      if (notes.problem?.isIsolated) return this.#commit(group, notes, { add: [], removed: [] }, { isInterim: true });
      stateCount(group, notes);
      const data = group.encrypt(this.#keys.signer, body);
      const staged = encode<Staged>({ type: "message", epoch, number: String(number), id: intent.id }, body);
      return { data, state: saveState(group, notes), staged, shouldPush: true };
    });
  }

  /** The part of a commit that competing commits have left to do. Throws if it is stale, too large or refused by the policy. */
  plan(group: Group, notes: Notes, { add, remove, basis }: CommitIntent): Plan {
    requireSameMembership(notes, basis);
    if (basis && add.length > 0 && Date.now() - basis.queuedAtMs > MAX_INVITATION_AGE_MS)
      throw mlsError("processor/stale-commit", "the invitation was queued more than 7 days ago");
    const members = membersOf(group);
    const present = new Set(idsOf(members));
    const since = (notes.changed ?? []).filter(([, epoch]) => basis && BigInt(epoch) > BigInt(basis.epoch));
    const changed = new Set(since.map(([installation]) => installation));
    const reversed = [
      ...idsOf(add.map(({ member }) => member)).filter((id) => changed.has(id) && !present.has(id)),
      ...remove.filter((id) => changed.has(id) && present.has(id)),
    ];
    if (reversed.length > 0)
      throw mlsError("processor/stale-commit", `another member has since added or removed ${reversed.join(", ")}`);
    const invitations = add.filter(
      ({ member: { installation }, isAgain }) => !present.has(installation) || (isAgain && !changed.has(installation)),
    );
    const added = invitations.map(({ member }) => member);
    const leaves = new Set([...remove, ...idsOf(added)]);
    const removed = members.filter(({ installation }) => leaves.has(installation));
    if (!allows(this.#policy, group, { sender: this.#keys.member, added, removed }, notes.witnessed))
      throw mlsError("processor/not-allowed", idsOf([...added, ...removed]).join(", "));
    if (invitations.length > 0) requireDeliverable(group, members.length, invitations);
    return { add: invitations, removed };
  }

  /** The members who have left, and whom the policy lets this installation remove. */
  removableLeavers(group: Group, { leaving = [], witnessed }: Notes): StoredMember[] {
    const sender = this.#keys.member;
    const mayRemove = (removed: StoredMember[]): boolean =>
      allows(this.#policy, group, { sender, added: [], removed }, witnessed);
    const each = membersOf(group).filter((member) => leaving.includes(member.installation) && mayRemove([member]));
    // The others check the commit as a whole.
    return each.length <= 1 || mayRemove(each) ? each : each.slice(0, 1);
  }

  /** A member cannot commit its own removal. Without another who may, the group would list it and encrypt to it for ever. */
  requireRemovable(group: Group, { leaving = [] }: Notes): void {
    const { member } = this.#keys;
    const others = membersOf(group).filter(
      ({ installation }) => ![member.installation, ...leaving].includes(installation),
    );
    const mayRemove = (sender: StoredMember): boolean =>
      allows(this.#policy, group, { sender, added: [], removed: [member] }, [member.installation]);
    if (others.length > 0 && !others.some(mayRemove))
      throw mlsError(
        "processor/not-allowed",
        "no other member may remove this one; add one who may, or remove the others first",
      );
  }

  #commit(group: Group, notes: Notes, { add, removed }: Plan, more: Partial<Staged>): Prepared {
    const isProbe = Boolean(notes.problem?.isIsolated || more.isCommitLost);
    if (isProbe) group.setAad(new TextEncoder().encode(PROBE));
    else stateCount(group, notes);
    const references = Object.fromEntries(
      add.map(({ member, keyPackage }) => [
        member.installation,
        bytesToHex(Installation.referenceOf(hexToBytes(keyPackage))),
      ]),
    );
    const staged: Staged = { type: "commit", epoch: String(group.epoch()), removed, references, isProbe, ...more };
    const packages = hexToBytes(add.map(({ keyPackage }) => keyPackage).join(""));
    return consume(group.commit(this.#keys.signer, packages, hexToBytes(idsOf(removed).join(""))), (outgoing) => ({
      data: outgoing.commit,
      state: saveState(group, notes),
      staged: encode(staged, outgoing.welcome),
    }));
  }
}

function requireSameMembership({ joins = 0 }: Notes, basis: Basis | undefined): void {
  if (joins !== (basis?.joins ?? 0))
    throw mlsError("processor/stale-commit", "this installation has since joined the group again");
}

/** A commit whose welcomes the backend refuses would add members who can never join. */
function requireDeliverable(group: Group, members: number, invitations: Invitation[]): void {
  const count = invitations.length;
  const packages = invitations.reduce((sum, { keyPackage }) => sum + keyPackage.length / 2, 0);
  const welcome = group.treeBytes() + packages - count * PACKAGE_OVERHEAD_BYTES + WELCOME_OVERHEAD_BYTES;
  const sizes: [name: string, bytes: number, limit: number][] = [
    ["each welcome", welcome, MAX_ENVELOPE_BYTES],
    ["the commit", packages + members * PATH_SECRET_BYTES + WELCOME_OVERHEAD_BYTES, MAX_ENVELOPE_BYTES],
    [`the ${count} welcomes`, count * welcome, MAX_WELCOMES_BYTES],
  ];
  for (const [name, bytes, limit] of sizes) {
    if (bytes > limit)
      throw mlsError("processor/group-too-large", `${name} would have about ${bytes} bytes; the limit is ${limit}`);
  }
}
