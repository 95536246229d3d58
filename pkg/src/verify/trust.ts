/** Compares what a file or object claims with what the user trusts. */
import { CommonError } from "../common/common-error.js";
import { hexToBytes } from "../common/hex.js";
import type { Verifier } from "./audit-glue.js";
import type { AuditFinding } from "./audit-types.js";
import { type Encoded, invalid, toFixedHex, toPublicKey } from "./bytes.js";
import {
  type ChainNode,
  type ChainRead,
  describeRead,
  isSelfHosted,
  nodeName,
  readNode,
  type StreamName,
} from "./chain-node.js";

/** What you know from elsewhere than the file. Only `providerKey` or `node` confirms a signer. */
export interface TrustRoot {
  /** The chain's number. */
  chainId?: bigint | number | string | undefined;
  /** The chain's number and instance, as `connect` takes them. */
  context?: Encoded | undefined;
  streamId?: Encoded | undefined;
  /** Ed25519, as PEM, DER, hex or base64. */
  providerKey?: Encoded | undefined;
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
const PARALLEL_READS = 8;

export const chainIdOf = (context: string): string => String(BigInt(`0x${context.slice(2, 18)}`));

/** A validated trust root. It asks each node once for a stream's latest record. */
export class Trust {
  readonly providerKey: string | undefined;
  readonly nodes: ChainNode[];
  readonly #chainId: string | undefined;
  readonly #context: string | undefined;
  readonly #stream: string | undefined;
  readonly #latest = new Map<string, Promise<Uint8Array | null>>();
  readonly #selfHosted = new Map<string, boolean>();

  constructor(
    readonly verifier: Verifier,
    root: TrustRoot = {},
    readonly signal?: AbortSignal,
  ) {
    const { chainId, context, streamId, providerKey, node = [], ...others } = root ?? {};
    // A misspelt pin must not be ignored.
    const [unknown] = Object.keys(others);
    if (unknown)
      throw invalid(
        `a trust root is an object with chainId, context, streamId, providerKey or node, not \`${unknown}\``,
      );
    if (chainId !== undefined) {
      if (!/^\s*(\d+|0x[\da-f]+)\s*$/i.test(String(chainId)))
        throw invalid(`the chain id must be a whole number, not ${chainId}`);
      this.#chainId = String(BigInt(chainId));
    }
    if (context !== undefined) this.#context = toFixedHex(context, "the chain context", CONTEXT_BYTES);
    if (streamId !== undefined) this.#stream = toFixedHex(streamId, "the stream id");
    if (providerKey !== undefined) this.providerKey = toPublicKey(providerKey, "the provider key");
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

  /** Also returns the key to verify with: the claimed one, or else the root's. `reads` are the subject's claims about the chain. */
  async check(
    subject: StreamName,
    claimedKey: string | undefined,
    reads: readonly ChainRead[],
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
    for (const [index, node] of this.nodes.entries()) {
      const name = nodeName(node);
      try {
        const id = `${index}:${subject.stream}`;
        if (!this.#latest.has(id)) this.#latest.set(id, readNode(node, subject.stream, null, this.signal));
        const bytes = await this.#latest.get(id);
        if (!bytes) throw new Error("it has no record of this stream, or is not a chain node");
        const latest = describeRead(this.verifier, bytes, subject);
        if (!latest.providerKey) {
          mismatch("verify/stream-mismatch", `${name} has no stream ${subject.stream}`);
          continue;
        }
        if (!this.#selfHosted.has(id))
          this.#selfHosted.set(id, await isSelfHosted(node, chainIdOf(subject.context), this.signal));
        if (!this.#selfHosted.get(id)) witnesses.push(name);
        else if (!this.providerKey)
          report.notes.push(`${name} is a self-hosted provider, which cannot confirm itself. Pin its provider key`);
        key ??= latest.providerKey;
        compare("verify/signature", "signing key", key, latest.providerKey, name);
        const { differing, gone } = await this.#compareReads(node, subject, latest, reads);
        if (differing)
          mismatch(
            "verify/chain-inconsistent",
            `the chain read at height ${differing.height} differs from that of ${name}`,
          );
        if (gone)
          report.notes.push(
            `${name} does not serve ${gone} of ${reads.length} blocks. Its latest record was used, because a stream's key never changes`,
          );
      } catch (thrown) {
        this.signal?.throwIfAborted();
        if (CommonError.is(thrown) && thrown.code.startsWith("verify/"))
          mismatch(thrown.code, `${name} is on another chain, or answered for another stream`);
        else
          report.errors.push(
            `${name} could not confirm the signer: ${thrown instanceof Error ? thrown.message : thrown}`,
          );
      }
    }
    if (report.mismatches.length + report.errors.length === 0) {
      report.confirmed_by = witnesses;
      if (witnesses.length > 0 && !this.#stream)
        report.notes.push("no stream is pinned, so check that this is the stream you meant");
    }
    return [report, key];
  }

  /** Decodes a file's chain reads for `check`. */
  describe(subject: StreamName, reads: readonly string[]): ChainRead[] {
    return reads.map((read) => describeRead(this.verifier, hexToBytes(read), subject));
  }

  async #compareReads(
    node: ChainNode,
    subject: StreamName,
    latest: ChainRead,
    reads: readonly ChainRead[],
  ): Promise<{ differing: ChainRead | undefined; gone: number }> {
    let differing: ChainRead | undefined;
    let gone = 0;
    const compare = async (claimed: ChainRead): Promise<void> => {
      const bytes = await readNode(node, subject.stream, claimed, this.signal);
      const actual = bytes ? describeRead(this.verifier, bytes, subject) : claimed.height === latest.height && latest;
      if (!actual) gone += 1;
      else if (
        (["height", "block", "record"] as const).some((field) => claimed[field] && claimed[field] !== actual[field])
      )
        differing ??= claimed;
    };
    for (let at = 0; at < reads.length && !differing; at += PARALLEL_READS) {
      await Promise.all(reads.slice(at, at + PARALLEL_READS).map(compare));
    }
    return { differing, gone };
  }
}
