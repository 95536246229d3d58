/**
 * Remuda's use of a grant's nonce, which CIP-39 leaves to the issuer. Other providers see 32 opaque bytes.
 *
 * | Bytes | Content |
 * |---|---|
 * | 0-6 | "remuda" and the version 1 |
 * | 7 | Flags. Bit 0 forbids closing lanes. Bit 1 marks the owner, who has no member's share and may move groups. Bit 2 marks another client on the owner's server, for which members leave no room. |
 * | 8-19 | The member tag, or zeros for a member who is known by the holder key |
 * | 20-31 | Random |
 */
import { deriveSecret, randomHex } from "../base/keys.js";

const PREFIX = "72656d75646101";
const TAG_BYTES = 12;
const FLAGS = { member: 0, owner: 2, server: 4 };

/** The kind of client that holds a grant. */
export type Holder = keyof typeof FLAGS;

export function grantNonce(closeLanes: boolean, holder: Holder, tag = "00".repeat(TAG_BYTES)): string {
  return `${PREFIX}0${(closeLanes ? 0 : 1) + FLAGS[holder]}${tag}${randomHex(12)}`;
}

/** The same for all devices of a user in one stream. Without `secret`, a guessed user id cannot be tested against it. */
export async function memberTag(secret: string, streamId: string, user: string): Promise<string> {
  return (await deriveSecret(secret, `remuda/member/v1\n${streamId}\n${user}`)).slice(0, 2 * TAG_BYTES);
}
