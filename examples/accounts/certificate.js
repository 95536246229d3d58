/** An MLS identity is the JSON text `{ user, signature }`. The server's signature binds the user to one installation. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { hexToBytes } from "@noble/curves/utils.js";

/** @typedef {import("remuda/streaming/mls").Member} Member */

/** @type {(installation: string, user: string) => Uint8Array} */
export const statement = (installation, user) =>
  new TextEncoder().encode(JSON.stringify(["device", installation, user]));

/** @type {(member: Member) => { user: string, signature: string }} */
const parse = ({ identity }) => JSON.parse(new TextDecoder().decode(identity));

/** @type {(member: Member) => string} */
export const userOf = (member) => parse(member).user;

/**
 * A certificate never expires, because every member must give the same answer at any time.
 * @param {Member} member
 * @param {Uint8Array} serverKey
 */
export function isCertified(member, serverKey) {
  try {
    const { user, signature } = parse(member);
    return ed25519.verify(hexToBytes(signature), statement(member.installation, user), serverKey);
  } catch {
    // A malformed identity must be refused. A check that throws would hold up its group.
    return false;
  }
}
