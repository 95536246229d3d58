/** The rules of guest links. These functions change the roster that they are given. */
import { createHmac, timingSafeEqual } from "node:crypto";
import { refusal } from "./refusal.mjs";
import { mayEdit, newId, requireEditor, roleIn } from "./spaces.mjs";

/**
 * @import { ShareInfo } from "../wiki/service.js"
 * @import { Device, Roster, Share } from "./roster.mjs"
 */

/** @type {(share: Pick<Share, "id">) => string} */
export const shareStreamName = ({ id }) => `share-${id}`;

/** @type {(roster: Roster, share: Share) => boolean} A link must not show its maker a page that they have lost. */
export const isLive = (roster, { isEnded, expiresAtMs, space, person }) =>
  !isEnded && Date.now() < (expiresAtMs ?? Infinity) && mayEdit(roster, space, person);

/** @type {(roster: Roster) => void} A link does not return with its maker's rights. */
export function endLapsedShares(roster) {
  for (const share of roster.shares ?? []) if (!isLive(roster, share)) share.isEnded = true;
}

/** @type {(roster: Roster, maker: Device, terms: Pick<Share, "space" | "page" | "expiresAtMs">) => void} */
export function createShare(roster, maker, terms) {
  requireEditor(roster, terms.space, maker.person);
  const share = { id: newId(), person: maker.person, madeBy: maker.id, ...terms };
  roster.shares = [...(roster.shares ?? []), share];
}

/** @type {(roster: Roster, id: string, person: string) => void} */
export function revokeShare(roster, id, person) {
  const share = roster.shares?.find((it) => it.id === id && roleIn(roster, it.space, person));
  if (!share) throw refusal(404, "There is no such guest link.");
  requireEditor(roster, share.space, person);
  share.isEnded = true;
}

/** The secret of each link derives from the root key, so the roster and its backups hold none. */
export class ShareCodes {
  #root;

  /** @param {string} root */
  constructor(root) {
    this.#root = root;
  }

  /** @type {(roster: Roster, viewer: string, space: string) => ShareInfo[]} Only its maker gets a link's code. */
  describe(roster, viewer, space) {
    const shares = roster.shares?.filter((share) => share.space === space && isLive(roster, share)) ?? [];
    return shares.map(({ id, page, person, expiresAtMs }) => {
      return { id, page, person, expiresAtMs, code: person === viewer ? this.#codeOf(id) : null };
    });
  }

  /** @type {(roster: Roster, code: string) => Share} */
  authenticate(roster, code) {
    const [id = ""] = code.split(".");
    const given = Buffer.from(code);
    const expected = Buffer.from(this.#codeOf(id));
    if (given.length !== expected.length || !timingSafeEqual(given, expected))
      throw refusal(403, "This link is not valid. Check that you have copied all of it.");
    const share = roster.shares?.find((it) => it.id === id);
    if (!share || !isLive(roster, share))
      throw refusal(403, "This link has expired or was revoked. Ask its sender for a new one.");
    if (share.isHeld) throw refusal(409, "The wiki was restored. This link works again after a member’s next visit.");
    return share;
  }

  /** @type {(id: string) => string} */
  #codeOf(id) {
    const secret = createHmac("sha256", this.#root).update(`remuda-wiki/share/v1 ${id}`).digest("hex");
    return `${id}.${secret.slice(0, 32)}`;
  }
}
