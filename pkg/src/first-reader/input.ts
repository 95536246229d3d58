/** Encodes parts of an access answer for the reader's module. `crate/wasm/reader/src/input.rs` has the layouts. */
import type { AccessAnswer, OwnerFacts } from "../access/types.js";
import type { AuthorCertificate } from "../cbqs/author-types.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import type { LaneName } from "../documents/bundle.js";

const integer = (value: number | string, bytes: number): string =>
  BigInt(value)
    .toString(16)
    .padStart(2 * bytes, "0");
const flag = (value: unknown): string => (value ? "01" : "00");
const optional = (hex = ""): string => flag(hex) + hex;
const sized = (hex: string): string => integer(hex.length / 2, 4) + hex;

export function encodeAccess(
  { grant, authors, dataKeys = [] }: AccessAnswer,
  facts: OwnerFacts,
  name: LaneName,
): Uint8Array {
  return hexToBytes(
    grant +
      integer(Date.now() + (facts.offsetMs ?? 0), 8) +
      flag("nonce" in name) +
      ("nonce" in name ? name.nonce : name.lane) +
      facts.providerKey +
      optional(facts.adminKeys?.at(-1)) +
      optional(authors?.authority) +
      flag(authors?.isStrict) +
      flag(facts.rotationKey) +
      sized(dataKeys.map(({ generation, key }) => integer(generation, 8) + key).join("")),
  );
}

export function encodeCertificate({ key, tenure, signature, until, rights, user }: AuthorCertificate): Uint8Array {
  return hexToBytes(
    key +
      integer(tenure, 4) +
      signature +
      flag(until !== undefined) +
      optional(until) +
      optional(rights === undefined ? "" : sized(rights)) +
      sized(bytesToHex(new TextEncoder().encode(user))),
  );
}
