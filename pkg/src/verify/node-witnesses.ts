/** Asks the chain nodes of a trust root whether they confirm a signer. */
import { CommonError } from "../common/common-error.js";
import { hexToBytes } from "../common/hex.js";
import {
  type ChainNode,
  type ChainRead,
  describeRead,
  isSelfHosted,
  nodeName,
  readNode,
  type StreamName,
} from "./chain-node.js";
import type { Trust, TrustReport } from "./trust.js";

const PARALLEL_READS = 8;

interface Question {
  subject: StreamName;
  chainId: string;
  key: string | undefined;
  reads: readonly (ChainRead | string)[];
  report: TrustReport;
  /** Gets the name of each node that confirms the key. */
  witnesses: string[];
  mismatch(code: string, detail: string): void;
  compare(code: string, name: string, actual?: string, expected?: string, source?: string): void;
}

/** It asks each node once for a stream's latest record. */
export class NodeWitnesses {
  readonly #latest = new Map<string, Promise<Uint8Array | null>>();
  readonly #selfHosted = new Map<string, boolean>();

  constructor(private readonly trust: Trust) {}

  /** Returns the key to verify with: the given one, or else that of the first node. */
  async ask({
    subject,
    chainId,
    key,
    reads: given,
    report,
    witnesses,
    mismatch,
    compare,
  }: Question): Promise<string | undefined> {
    const reads = given.map((it) =>
      typeof it === "string" ? describeRead(this.trust.verifier, hexToBytes(it), subject) : it,
    );
    for (const [index, node] of this.trust.nodes.entries()) {
      const name = nodeName(node);
      try {
        const id = `${index}:${subject.stream}`;
        if (!this.#latest.has(id)) this.#latest.set(id, readNode(node, subject.stream, null, this.trust.signal));
        const bytes = await this.#latest.get(id);
        if (!bytes) throw new Error("it has no record of this stream, or is not a chain node");
        const latest = describeRead(this.trust.verifier, bytes, subject);
        if (!latest.providerKey) {
          mismatch("verify/stream-mismatch", `${name} has no stream ${subject.stream}`);
          continue;
        }
        if (!this.#selfHosted.has(id)) this.#selfHosted.set(id, await isSelfHosted(node, chainId, this.trust.signal));
        if (!this.#selfHosted.get(id)) witnesses.push(name);
        else if (!this.trust.providerKey)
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
        this.trust.signal?.throwIfAborted();
        if (CommonError.is(thrown) && thrown.code.startsWith("verify/"))
          mismatch(thrown.code, `${name} is on another chain, or answered for another stream`);
        else
          report.errors.push(
            `${name} could not confirm the signer: ${thrown instanceof Error ? thrown.message : thrown}`,
          );
      }
    }
    return key;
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
      const bytes = await readNode(node, subject.stream, claimed, this.trust.signal);
      const actual = bytes
        ? describeRead(this.trust.verifier, bytes, subject)
        : claimed.height === latest.height && latest;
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
