/** Opens a stream for reading, by the user's own grant or through an access endpoint. Nothing is stored. */

import type { Remuda } from "../cbqs/page/remuda.js";
import type { Signer, SubscriptionSpec } from "../cbqs/types.js";
import type { ClientApi } from "../client/api.js";
import { isUint8Array } from "../common/binary-types.js";
import { companionOf } from "../common/companion.js";
import { RemudaError } from "../common/error.js";
import { bytesToHex, hexToBytes } from "../common/hex.js";
import { described, type Verifier } from "../verify/audit-glue.js";
import { type Encoded, invalid, PKCS8, SPKI, toBytes, toFixedHex } from "../verify/bytes.js";
import { type ChainNode, describeRead, nodeName, readNode, type StreamName } from "../verify/chain-node.js";
import { appearsToBe } from "../verify/file-kind.js";
import { Trust, type TrustReport, type TrustRoot } from "../verify/trust.js";

/** How a monitor gets access to a stream: through an access endpoint, or with its own grant and key. */
export interface StreamAccess {
  /** For an access endpoint. */
  token?: string | (() => Promise<string>) | undefined;
  /** Your own `StreamGrantV1`. The URL is then a chain node's. A function is called again to renew the grant. */
  grant?: Encoded | (() => Promise<Encoded>) | undefined;
  /** The holder's private key as PEM, DER or hex, or a signer as `connect` takes it. */
  key?: Encoded | Signer | undefined;
  /** With `grant`: a provider on this machine, dialled without TLS. */
  endpoint?: string | undefined;
  /** The connection is refused if the provider does not match it. */
  trust?: TrustRoot | undefined;
  /** Default: every lane that the grant covers. `"listed"` checks the lane proofs of a fast stream's created lanes, if it has 1 to 512. */
  lanes?: readonly string[] | "listed" | undefined;
  signal?: AbortSignal | undefined;
}

export interface OpenStream extends StreamName {
  remuda: Remuda;
  spec: SubscriptionSpec;
  providerKey: string;
  /** The key that signs erasure orders: that of the trust root, or else that of the access endpoint. */
  authority: string | undefined;
  /** The chain read that named the key. */
  read: Uint8Array;
  trust: TrustReport;
}

export type Connect = ClientApi["connect"];

const MAX_PROOF_LANES = 512;

export async function openStream(
  connect: Connect,
  verifier: Verifier,
  url: string | URL,
  access: StreamAccess,
): Promise<OpenStream> {
  const root = new Trust(verifier, access.trust, access.signal);
  if (!/^https?:\/\//i.test(String(url)) || !URL.canParse(url))
    throw invalid(`the address must be an http:// or https:// URL, not ${url}`);
  if ((access.grant === undefined) !== (access.key === undefined))
    throw invalid("a grant and its holder's key must be given together");
  if (access.endpoint && access.grant === undefined) throw invalid("an endpoint needs your own grant and key");
  const { token, signal } = access;
  const remuda = await (access.grant === undefined
    ? connect(url, { storage: "memory", ...(token && { token }), ...(signal && { signal }) })
    : connectByGrant(connect, verifier, url, access, root.authority));
  try {
    const { grant, nodes, facts } = remuda.session;
    const { lanes: granted, ...name } = describeGrant(verifier, grant);
    const { read, providerKey, isFast } = await readStream(verifier, nodes[0] ?? url, name, access.signal);
    const claimed = `a ${isFast ? "fast" : "standard"} stream signed by ${providerKey}`;
    const known = facts && `a ${facts.class} stream signed by ${facts.providerKey}`;
    if (known && known !== claimed) {
      const meaning = "The provider's registry disagrees with the stream's owner. Check the provider's data and key.";
      const details = `the registry has ${claimed}; the owner has ${known}`;
      throw new RemudaError({ code: "client/registry-mismatch", remedy: "retry", meaning, details });
    }
    const [trust] = await root.check(name, providerKey, []);
    for (const { code, detail } of trust.mismatches) {
      throw new RemudaError({
        code,
        remedy: "halt",
        meaning: "The provider does not match your trust root.",
        details: detail,
      });
    }
    const authority = remuda.session.authority;
    if (root.authority && authority && root.authority !== authority)
      throw invalid(`the stream's authority key is ${authority}, but your trust root has ${root.authority}`);
    for (const error of trust.errors) throw unreadable(error);
    let lanes: readonly string[] | undefined = granted;
    if (access.lanes !== "listed") lanes = access.lanes?.map(idOrName) ?? granted;
    else if (isFast) lanes ??= await listLanes(remuda, access.signal);
    const spec: SubscriptionSpec = lanes
      ? { lanes, verification: isFast ? "scoped-proofs" : "receipts" }
      : { lanes: "all", verification: isFast ? "full-stream" : "receipts" };
    return { ...name, remuda, spec, providerKey, authority: root.authority ?? authority, read, trust };
  } catch (thrown) {
    await remuda.close();
    throw thrown;
  }
}

/** The same lanes with their edits and reactions, if the stream has authors and one subscription has room for them. */
export async function withCompanions({ remuda, spec }: OpenStream): Promise<SubscriptionSpec> {
  if (!remuda.session.authors || spec.lanes === "all") return spec;
  const ids = await Promise.all(spec.lanes.map((lane) => remuda.lane(lane)));
  const lanes = [...new Set([...ids, ...ids.map(companionOf)])];
  return lanes.length > MAX_PROOF_LANES ? spec : { ...spec, lanes };
}

/** An id in any spelling, or else the name of a lane or group. */
export const idOrName = (lane: string): string =>
  /^(0x)?[\da-f]{48,}$/i.test(lane.replace(/\s/g, "")) ? toFixedHex(lane, "an id") : lane.trim();

async function listLanes(remuda: Remuda, signal: AbortSignal | undefined): Promise<string[] | undefined> {
  const lanes: string[] = [];
  try {
    for await (const { lane } of remuda.lanes(signal && { signal })) {
      if (/[^0]/.test(lane) && lanes.push(lane) > MAX_PROOF_LANES) return undefined;
    }
  } catch (thrown) {
    if (RemudaError.from(thrown).code !== "provider/verb-denied") throw thrown;
  }
  return lanes.length > 0 ? lanes : undefined;
}

const describeGrant = (verifier: Verifier, grant: Uint8Array): StreamName & { lanes?: string[] } =>
  described(verifier.describeGrant(grant), `the grant is not a StreamGrantV1; it appears to be ${appearsToBe(grant)}`);

const unreadable = (details: string): RemudaError =>
  new RemudaError({
    code: "verify/key-unresolved",
    remedy: "retry",
    meaning: "The stream's record could not be read. Check the node's address.",
    details,
  });

async function readStream(
  verifier: Verifier,
  node: ChainNode,
  name: StreamName,
  signal: AbortSignal | undefined,
): Promise<{ read: Uint8Array; providerKey: string; isFast: boolean; isEncrypted: boolean }> {
  const read = await readNode(node, name.stream, null, signal).catch((thrown: unknown) => {
    signal?.throwIfAborted();
    throw unreadable(`${nodeName(node)}: ${thrown}`);
  });
  const { providerKey, isFast = false, isEncrypted = false } = read ? describeRead(verifier, read, name) : {};
  if (!read || !providerKey) throw unreadable(`${nodeName(node)} has no stream ${name.stream}`);
  return { read, providerKey, isFast, isEncrypted };
}

async function connectByGrant(
  connect: Connect,
  verifier: Verifier,
  node: string | URL,
  { grant: source = "", key = "", endpoint, signal }: StreamAccess,
  authority: string | undefined,
): Promise<Remuda> {
  const renewGrant = async (): Promise<Uint8Array> =>
    new Uint8Array(toBytes(typeof source === "function" ? await source() : source, "the grant"));
  const [grant, signer] = [await renewGrant(), await toSigner(key)];
  const name = describeGrant(verifier, grant);
  const { isEncrypted } = await readStream(verifier, node, name, signal);
  return connect({
    node,
    context: name.context,
    streamId: name.stream,
    grant,
    signer,
    storage: "memory",
    laneNames: true,
    ...(authority && { authority }),
    ...(typeof source === "function" && { renewGrant }),
    // Proofs cover ciphertext, so a monitor needs no data key.
    ...(isEncrypted && { dataKeys: [] }),
    ...(endpoint && { endpoint, allowLoopback: true }),
    ...(signal && { signal }),
  });
}

async function toSigner(key: Encoded | Signer): Promise<Signer> {
  if (typeof key !== "string" && !isUint8Array(key)) return key;
  const bytes = isUint8Array(key) && key.length === 32 ? key : toBytes(key, "the holder key");
  const der = bytes.length === 32 ? hexToBytes(PKCS8 + bytesToHex(bytes)) : new Uint8Array(bytes);
  return crypto.subtle.importKey("pkcs8", der, "Ed25519", false, ["sign"]).catch(() => {
    const actual = bytesToHex(der.subarray(0, 12)) === SPKI ? "a public key" : appearsToBe(key);
    throw invalid(
      `the holder key must be an unencrypted Ed25519 private key as PEM, DER or 64 hex digits. This appears to be ${actual}`,
    );
  });
}
