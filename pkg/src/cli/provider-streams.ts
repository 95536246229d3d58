/** The facts about providers that a backup and a restore decide by. Nothing here changes a provider. */
import { each } from "../admin/base/each.js";
import { nullIfLost } from "../admin/base/error.js";
import type { OpenStream } from "../admin/restore/coverage.js";
import { type Entries, readRecords } from "../admin/restore/tenant-record.js";
import { type ChainOptions, listStreams, readStream, type StreamUsage } from "../admin.js";
import { RemudaError } from "../common/error.js";
import { bearer, secureUrl } from "../common/http.js";

const PARALLEL_READS = 8;
const PROBE_MS = 3_000;

export interface ProviderStreams {
  context: string;
  usage: StreamUsage[];
  open: OpenStream[];
  closed: string[];
}

export function baseUrl(node: string | URL): string {
  return secureUrl(node, "--node").href.replace(/\/+$/, "");
}

/** It opens each stream, except those of `generationsOf`. */
export async function readStreams(provider: ChainOptions): Promise<ProviderStreams> {
  // This call reports a wrong address, key or token.
  const usage = await listStreams(provider);
  const registry = await fetch(`${baseUrl(provider.node)}/registry?streams=false`, { headers: bearer(provider.token) });
  const { context } = await registry.json();
  const streams: ProviderStreams = { context, usage, open: [], closed: [] };
  await each(usage, PARALLEL_READS, async ({ streamId, status, generation }) => {
    if (status === "closed") return void streams.closed.push(streamId);
    const owner = provider.generationsOf;
    // Every new data key raises the authorization generation too.
    if (owner && generation)
      return void streams.open.push({
        streamId,
        owner,
        authorizationGeneration: BigInt(generation),
        encryptionGeneration: 0n,
      });
    const record = await readStream({ ...provider, context, streamId }).catch(nullIfLost);
    if (record) streams.open.push(record.stream);
  });
  return streams;
}

/** Undefined if nothing answers with JSON. */
export async function readHealth(
  node: string,
): Promise<{ status?: string; code?: string; restored?: number } | undefined> {
  const answer = fetch(`${baseUrl(node)}/health`, { signal: AbortSignal.timeout(PROBE_MS) });
  const [health] = await Promise.allSettled([answer.then((it) => it.json())]);
  return health.status === "fulfilled" ? health.value : undefined;
}

/** By context: an address in the state at which a provider has one of its current streams. No token is sent. */
export async function findServing(
  state: Entries,
  isTarget: (node: string) => Promise<boolean>,
): Promise<Map<string, string>> {
  const places = new Map<string, { node: string; context: string; ids: string[] }>();
  for (const { nodes, context, streamId } of (await readRecords(state)).values()) {
    if (context === undefined) continue;
    for (const node of nodes) {
      const place = places.get(`${context} ${node}`) ?? { node, context, ids: [] };
      place.ids.push(streamId);
      places.set(`${context} ${node}`, place);
    }
  }
  const serving = new Map<string, string>();
  await each([...places.values()], PARALLEL_READS, async ({ node, context, ids }) => {
    if ((await hasAny(node, context, ids)) && !(await isTarget(node))) serving.set(context, node);
  });
  return serving;
}

async function hasAny(node: string, context: string, ids: string[]): Promise<boolean> {
  for (const streamId of ids) {
    const [read] = await Promise.allSettled([readStream({ node, context, streamId })]);
    if (read.status === "fulfilled") return true;
    const { code } = RemudaError.from(read.reason);
    // After any other failure, that provider is not at this address.
    if (code !== "admin/no-stream") return code === "admin/stream-quarantined";
  }
  return false;
}
