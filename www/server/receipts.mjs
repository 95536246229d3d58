/**
 * A receipt is the server's signed list of removals, revocations and roles. Every browser stores the latest one, and
 * presents it before it asks for access. A server that was restored from a backup thereby learns what it has forgotten.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import { changeRights, revokeDevice } from "./admission.mjs";
import { markPending } from "./roster.mjs";

/**
 * @typedef {import("./roster.mjs").Roster} Roster
 * @typedef {object} Receipt
 * @property {import("./roster.mjs").Person[]} people Those whose rights have changed.
 * @property {[id: string, atMs: number][]} revoked
 * @property {Roster["key"]} key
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

  /** @type {(roster: Roster) => string} */
  issue({ people, devices, key }) {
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
    };
    const body = Buffer.from(JSON.stringify(receipt)).toString("base64url");
    return `${body}.${this.#sign(body)}`;
  }

  /**
   * Repeats the changes that `roster` lacks. It admits nobody, and an old or false receipt changes nothing.
   * @type {(roster: Roster, text: string) => boolean} Returns whether the roster lacked any.
   */
  apply(roster, text) {
    const [body = "", signature = ""] = text.split(".");
    const [given, expected] = [Buffer.from(signature), Buffer.from(this.#sign(body))];
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return false;
    /** @type {Receipt} */
    const { people, revoked, key } = JSON.parse(Buffer.from(body, "base64url").toString());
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
