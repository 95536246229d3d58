/**
 * Remuda's use of a grant's nonce, which CIP-39 leaves to the issuer. Other providers see 32 opaque bytes.
 *
 * | Bytes | Content |
 * |---|---|
 * | 0-6 | "remuda" and the version 1 |
 * | 7 | Flags. Bit 0 forbids closing lanes. Bit 1 marks the owner, who has no member's share and may move groups. Bit 2 marks another client on the owner's server, for which members leave no room. Bit 3 says that readers refuse unsigned records. Bit 4 gives the old edits of documents. Bit 5 lets the holder ask the endpoint for erasures. |
 * | 8-19 | The member tag, or zeros for a member who is known by the holder key |
 * | 20-31 | Random |
 */
import { deriveSecret, randomHex } from "../base/keys.js";

const PREFIX = "72656d75646101";
const TAG_BYTES = 12;
const FLAGS = { member: 0, author: 8, owner: 2, server: 4 };

/** The kind of client that holds a grant. An `author` is a member of a stream whose readers refuse unsigned records. */
export type Holder = keyof typeof FLAGS;

export function grantNonce(
  { closeLanes, readOldEdits, mayErase }: Record<"closeLanes" | "readOldEdits" | "mayErase", boolean>,
  holder: Holder,
  tag = "00".repeat(TAG_BYTES),
): string {
  const flags = (closeLanes ? 0 : 1) + FLAGS[holder] + (readOldEdits ? 16 : 0) + (mayErase ? 32 : 0);
  return `${PREFIX}${flags.toString(16).padStart(2, "0")}${tag}${randomHex(12)}`;
}

/** The same for all devices of a user in one stream. Without `secret`, a guessed user id cannot be tested against it. */
export async function memberTag(secret: string, streamId: string, user: string): Promise<string> {
  return (await deriveSecret(secret, `remuda/member/v1\n${streamId}\n${user}`)).slice(0, 2 * TAG_BYTES);
}

/** The holder of a member's grant for a stream with these `authors`. */
export function memberHolder(authors: { isStrict: boolean } | undefined): Holder {
  return authors?.isStrict ? "author" : "member";
}
