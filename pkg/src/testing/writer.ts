/** Appends to an application's stream as its server, so that the records are encrypted and signed. */
import type { OwnerOptions } from "../admin.js";
import { openStream } from "../admin.js";
import type { FailureCode } from "../common/codes.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";
import type { Write } from "./provider.js";

/** Below this path the provider tells no lie, and the link has no fault. */
const DIRECT = "/demo/direct";
/** The client would keep its append for as long as one of these refusals lasts. */
const LASTING: readonly FailureCode[] = [
  "provider/stream-suspended",
  "provider/stream-not-active",
  "provider/chain-state-stale",
  "provider/chain-unreachable",
];

/** Resolves when the records are durable. Throws if the provider refuses them, as it does on a suspended stream, or if another `state` has the stream. */
export async function writeAsServer(
  owner: OwnerOptions & { node: string },
  streamId: string,
  { lane, text, times = 1 }: Write,
): Promise<void> {
  const stream = await openStream({ ...owner, node: owner.node + DIRECT, usualNode: owner.node, streamId });
  // Another state has the stream's certificates, and readers would refuse a record without one.
  await stream.owner.requireKnown();
  const remuda = await stream.connect();
  const refused = new Promise<never>((_, reject) => {
    remuda.addEventListener("failure", ({ detail: { failure } }) => {
      if (hasCode(failure, LASTING)) reject(RemudaError.fromFailure(failure));
    });
  });
  const append = async (): Promise<void> => {
    const one = async (): Promise<unknown> => (await remuda.append({ lane, payload: text })).durable;
    await Promise.all(Array.from({ length: times }, one));
  };
  try {
    await Promise.race([append(), refused]);
  } finally {
    await remuda.close({ discard: true });
  }
}
