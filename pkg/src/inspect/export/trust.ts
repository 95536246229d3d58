/** Reads the auditor's trust root. */
import { invalid, toFixedHex, toPublicKey } from "../../verify/bytes.js";
import { CONTEXT_BYTES } from "../../verify/trust.js";
import type { ExportTrust } from "./types.js";

export const PIN_NAMES = {
  providerKey: "provider key",
  authority: "authority key",
  erasureKey: "erasure key",
  streamId: "stream",
  context: "chain context",
  chainId: "chain",
} as const;

export type Pins = Record<keyof typeof PIN_NAMES | "source", string | undefined>;

export function toPins(trust: ExportTrust | undefined): Pins {
  const { providerKey, authority, erasureKey, streamId, context, chainId, source, ...others } = trust ?? {};
  for (const [name, value] of Object.entries(others))
    if (value !== undefined) throw invalid(`an export is checked against keys and a stream id, not \`${name}\``);
  if (chainId !== undefined && !/^(\d+|0x[\da-f]+)$/i.test(String(chainId)))
    throw invalid(`the chain id must be a whole number, not ${chainId}`);
  return {
    providerKey: providerKey === undefined ? undefined : toPublicKey(providerKey, "the provider key"),
    authority: authority === undefined ? undefined : toPublicKey(authority, "the authority key"),
    erasureKey: erasureKey === undefined ? undefined : toPublicKey(erasureKey, "the erasure key"),
    streamId: streamId === undefined ? undefined : toFixedHex(streamId, "the stream id"),
    context: context === undefined ? undefined : toFixedHex(context, "the chain context", CONTEXT_BYTES),
    chainId: chainId === undefined ? undefined : String(BigInt(chainId)),
    source,
  };
}
