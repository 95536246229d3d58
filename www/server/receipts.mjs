/**
 * A receipt is the server's signed list of removals, revocations and roles. Every browser stores the latest one, and
 * presents it before it asks for access. A server that was restored from a backup thereby learns what it has forgotten.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { changeRights, revokeDevice } from "./admission.mjs";
import { addDeleted, deletedFor } from "./deletions.mjs";
import { markPending } from "./roster.mjs";
import { admittedDevices, roleIn, setSeat } from "./spaces.mjs";

/**
 * @typedef {import("./roster.mjs").Roster} Roster
 * @typedef {object} Receipt
 * @property {import("./roster.mjs").Person[]} people Those whose rights have changed.
 * @property {[id: string, atMs: number][]} revoked
 * @property {Roster["key"]} key
 * @property {SpaceReceipt[]} [spaces]
 * @property {string[]} [endedShares]
 * @property {import("./deletions.mjs").Deleted} [deleted]
 * @property {{ id: string, space: string, page: string, moves: number }[]} [movedShares]
 *
 * @typedef {import("./roster.mjs").Space} Space
 * @typedef {Pick<Space, "id" | "seats"> & { name?: string, key?: Space["key"] }} SpaceReceipt A former member gets only their own seat.
 */

export class Receipts {
  #secret;
  #streamId;

  /**
   * @param {string} root The owner's root key.
   * @param {string} streamId
   */
  constructor(root, streamId) {
    this.#secret = createHmac("sha256", root).update("remuda-wiki/receipt/v1").digest();
    this.#streamId = streamId;
  }

  /** @type {(roster: Roster, holder: string) => string} The holder can read it, so it has only that person's spaces. */
  issue(roster, holder) {
    const { people, devices, key, spaces = [], shares = [] } = roster;
    const ended = shares.filter(({ isEnded, expiresAtMs }) => isEnded && Date.now() < (expiresAtMs ?? Infinity));
    /** @type {Receipt} */
    const receipt = {
      people: people
        .filter(({ changedAtMs }) => changedAtMs > 0)
        .map(({ recovery, account, ...person }) => ({
          ...person,
          ...(account && person.removedAtMs !== null && { account }),
        })),
      revoked: devices.flatMap(({ id, revokedAtMs }) => (revokedAtMs === null ? [] : [[id, revokedAtMs]])),
      key,
      spaces: spaces.flatMap((space) => receiptOf(space, holder) ?? []),
      deleted: deletedFor(roster, holder),
      endedShares: ended.filter((it) => it.person === holder || roleIn(roster, it.space, holder)).map(({ id }) => id),
      movedShares: shares.flatMap(({ id, space, page, moves, isEnded }) =>
        moves && !isEnded && roleIn(roster, space, holder) ? { id, space, page, moves } : [],
      ),
    };
    const body = Buffer.from(JSON.stringify(receipt)).toString("base64url");
    return `${body}.${this.#sign(body)}`;
  }

  /**
   * Repeats the changes that `roster` lacks. It admits nobody to the wiki or to a known space, and an old or false receipt changes nothing.
   * @type {(roster: Roster, text: string) => boolean} Returns whether the roster lacked any.
   */
  apply(roster, text) {
    const [body = "", signature = ""] = text.split(".");
    const [given, expected] = [Buffer.from(signature), Buffer.from(this.#sign(body))];
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return false;
    /** @type {Receipt} */
    const {
      people,
      revoked,
      key,
      spaces = [],
      deleted = {},
      endedShares = [],
      movedShares = [],
    } = JSON.parse(Buffer.from(body, "base64url").toString());
    const before = JSON.stringify(roster);
    for (const person of people) {
      const { id, role, removedAtMs, changedAtMs, account } = person;
      const known = roster.people.find((it) => it.id === id);
      // Without this entry, the account of a removed person could join as a new member.
      if (!known && removedAtMs !== null) roster.people.push(person);
      if (!known || known.changedAtMs >= changedAtMs) continue;
      changeRights(roster, known, { role, ...(removedAtMs !== null && { removedAtMs }) });
      Object.assign(known, { changedAtMs }, account && { account });
    }
    for (const [id, atMs] of revoked) {
      const device = roster.devices.find((it) => it.id === id);
      if (device?.revokedAtMs === null && device.addedAtMs < atMs) revokeDevice(roster, device, true);
    }
    for (const space of spaces) applyToSpace(roster, space);
    // An earlier receipt may have just brought a deleted space back.
    addDeleted(roster, deleted);
    for (const share of roster.shares ?? []) if (endedShares.includes(share.id)) share.isEnded = true;
    for (const moved of movedShares) {
      const share = roster.shares?.find(({ id }) => id === moved.id);
      if (share && (share.moves ?? 0) < moved.moves) Object.assign(share, moved);
    }
    // Browsers refuse a data key that is older than one they have seen, because a removed member may hold it.
    const reached = roster.key?.streamId === this.#streamId ? roster.key.generation : 0;
    if (key?.streamId === this.#streamId && key.generation > Math.max(reached, roster.pending?.generation ?? 0))
      markPending(roster).generation = key.generation;
    return JSON.stringify(roster) !== before;
  }

  /** @type {(body: string) => string} */
  #sign(body) {
    return createHmac("sha256", this.#secret).update(body).digest("base64url");
  }
}

/** @type {(space: Space, holder: string) => SpaceReceipt | undefined} */
function receiptOf({ id, name, seats, key }, holder) {
  const seat = seats[holder];
  return seat?.role ? { id, name, seats, key } : seat && { id, seats: { [holder]: seat } };
}

/** @type {(roster: Roster, receipt: SpaceReceipt) => void} */
function applyToSpace(roster, { id, name, seats, key }) {
  const space = roster.spaces?.find((it) => it.id === id);
  if (!space) {
    if (!name) return;
    // The space is newer than the backup. It starts empty, and its members' browsers bring the pages.
    const forgotten = { id, name, seats, forgottenStream: key?.streamId };
    roster.spaces = [...(roster.spaces ?? []), forgotten];
    markPending(forgotten).admit = admittedDevices(roster, id);
    return;
  }
  for (const [person, seat] of Object.entries(seats)) {
    const known = space.seats[person];
    // The receipt admits nobody, but the empty seat shows that the space's pages were shared.
    if (!known) space.seats[person] = { role: null, changedAtMs: 0 };
    if (!known?.role || known.changedAtMs >= seat.changedAtMs) continue;
    setSeat(roster, space, person, seat.role);
    space.seats[person] = seat;
  }
  const reached = Math.max(space.key?.generation ?? 0, space.pending?.generation ?? 0);
  if (key && key.streamId === space.key?.streamId && key.generation > reached)
    markPending(space).generation = key.generation;
}
