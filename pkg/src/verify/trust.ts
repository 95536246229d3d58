/** Compares what a file or object claims with what the user trusts. */
import type { Verifier } from "./audit-glue.js";
import type { AuditFinding } from "./audit-types.js";
import { type Encoded, invalid, toFixedHex, toPublicKey } from "./bytes.js";
import type { ChainNode, ChainRead, StreamName } from "./chain-node.js";
import { NodeWitnesses } from "./node-witnesses.js";

/** What you know from elsewhere than the file. Only `providerKey` or `node` confirms a signer. */
export interface TrustRoot {
  /** The chain's number. */
  chainId?: bigint | number | string | undefined;
  /** The chain's number and instance, as `connect` takes them. */
  context?: Encoded | undefined;
  streamId?: Encoded | undefined;
  /** Ed25519, as PEM, DER, hex or base64. */
  providerKey?: Encoded | undefined;
  /** The owner's key that signs erasure orders. A recording with an erased record is not verified without it. */
  authority?: Encoded | undefined;
  /** Every node must agree. A self-hosted provider is its own node, so it can contradict but not confirm. */
  node?: ChainNode | readonly ChainNode[] | undefined;
}

/** The result of comparing the claimed chain, stream and provider key with the trust root. */
export interface TrustReport {
  /** What confirmed the signer. Empty if anything mismatches or a node failed. */
  confirmed_by: string[];
  /** Where the subject differs from the trust root. */
  mismatches: AuditFinding[];
  /** Nodes that could not be asked. */
  errors: string[];
  notes: string[];
}

export const CONTEXT_BYTES = 41;

export const chainIdOf = (context: string): string => String(BigInt(`0x${context.slice(2, 18)}`));

/** A validated trust root. */
export class Trust {
  readonly providerKey: string | undefined;
  readonly authority: string | undefined;
  readonly nodes: ChainNode[];
  readonly #chainId: string | undefined;
  readonly #context: string | undefined;
  readonly #stream: string | undefined;
  #witnesses: NodeWitnesses | undefined;

  constructor(
    readonly verifier: Verifier,
    root: TrustRoot = {},
    readonly signal?: AbortSignal,
  ) {
    const { chainId, context, streamId, providerKey, authority, node = [], ...others } = root ?? {};
    // A misspelt pin must not be ignored.
    const [unknown] = Object.keys(others);
    if (unknown)
      throw invalid(
        `a trust root is an object with chainId, context, streamId, providerKey, authority or node, not \`${unknown}\``,
      );
    if (chainId !== undefined) {
      if (!/^\s*(\d+|0x[\da-f]+)\s*$/i.test(String(chainId)))
        throw invalid(`the chain id must be a whole number, not ${chainId}`);
      this.#chainId = String(BigInt(chainId));
    }
    if (context !== undefined) this.#context = toFixedHex(context, "the chain context", CONTEXT_BYTES);
    if (streamId !== undefined) this.#stream = toFixedHex(streamId, "the stream id");
    if (providerKey !== undefined) this.providerKey = toPublicKey(providerKey, "the provider key");
    if (authority !== undefined) this.authority = toPublicKey(authority, "the authority key");
    this.nodes = [node].flat();
    for (const url of this.nodes) {
      const isValid = typeof url === "function" || (/^https?:\/\//i.test(String(url)) && URL.canParse(url));
      if (!isValid) throw invalid(`a node must be an http:// or https:// URL, not ${url}`);
    }
  }

  get canConfirm(): boolean {
    return this.providerKey !== undefined || this.nodes.length > 0;
  }

  /** Whether the root allows this stream. */
  admits(stream: string): boolean {
    return (this.#stream ?? stream) === stream;
  }

  /** Also returns the key to verify with: the claimed one, or else the root's. `reads` are the subject's claims about the chain, decoded or in hex. */
  async check(
    subject: StreamName,
    claimedKey: string | undefined,
    reads: readonly (ChainRead | string)[],
  ): Promise<[TrustReport, string | undefined]> {
    const report: TrustReport = { confirmed_by: [], mismatches: [], errors: [], notes: [] };
    const mismatch = (code: string, detail: string): void =>
      void report.mismatches.push({ item: null, code, rule: "trust root", detail });
    const compare = (
      code: string,
      name: string,
      actual?: string,
      expected?: string,
      source = "your trust root",
    ): void => {
      if (expected !== undefined && actual !== expected)
        mismatch(code, `the ${name} is ${actual}, but ${source} has ${expected}`);
    };
    let key = claimedKey ?? this.providerKey;
    compare("verify/context-mismatch", "chain id", chainIdOf(subject.context), this.#chainId);
    compare("verify/context-mismatch", "chain context", subject.context, this.#context);
    compare("verify/stream-mismatch", "stream", subject.stream, this.#stream);
    compare("verify/signature", "signing key", key, this.providerKey);
    const witnesses = this.providerKey ? ["the pinned provider key"] : [];
    if (this.nodes.length > 0) {
      this.#witnesses ??= new NodeWitnesses(this);
      const chainId = chainIdOf(subject.context);
      key = await this.#witnesses.ask({ subject, chainId, key, reads, report, witnesses, mismatch, compare });
    }
    if (report.mismatches.length + report.errors.length === 0) {
      report.confirmed_by = witnesses;
      if (witnesses.length > 0 && !this.#stream)
        report.notes.push("no stream is pinned, so check that this is the stream you meant");
    }
    return [report, key];
  }
}
