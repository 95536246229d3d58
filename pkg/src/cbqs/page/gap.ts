import type { Port } from "./port.js";
import { RemudaError } from "../../common/error.js";
import type { Remuda, RemudaEvents } from "./remuda.js";
import type { Subscription } from "./subscription.js";

/** How often a floor is accepted that a subscription is told anew meanwhile. */
const GAP_ATTEMPTS = 3;

/** The body of `Subscription.acceptGap`. Each of `ends` ends the wait with its reason. */
export async function acceptGap(client: Remuda, subscription: Subscription, key: string, ends: readonly (AbortSignal | undefined)[]): Promise<void> {
  const port: Port<"acceptGap"> = client.port;
  try {
    await passFloor(client, key, () => port.call("acceptGap", [key]), ends.flatMap((one) => one ?? []));
  } catch (thrown) {
    // A first subscription accepts its floor by itself.
    const [first] = (thrown as RemudaError | null)?.code === "client/no-floor" ? await subscription.read(0, 1) : [];
    if (first?.kind !== "gap" || first.after || first.assurance === "none") throw thrown;
  }
}

/**
 * Has a subscription go on behind the floor that it failed at. Whether it is behind one is known once it has failed, or is live; whether it goes
 * on, once its gap is durable. `accept` asks for it; each of `ends` ends the wait with its reason.
 */
async function passFloor(client: Remuda, key: string, accept: () => Promise<void>, ends: readonly AbortSignal[]): Promise<void> {
  const end = new AbortController();
  const when = <Name extends keyof RemudaEvents>(name: Name, is: (event: RemudaEvents[Name]) => boolean) =>
    new Promise<RemudaEvents[Name]>((resolve) => {
      client.addEventListener(name, (event) => is(event) && resolve(event), { signal: end.signal });
    });
  const ended = new Promise<never>((_, reject) => {
    for (const one of ends) one.addEventListener("abort", () => reject(one.reason), { signal: end.signal });
  });
  ended.catch(() => undefined);
  const known = () => client.status.subscriptions.find((one) => one.key === key && (one.state === "failed" || one.state === "live" || one.state === "stalled"));
  try {
    for (let attempt = 1; ; attempt++) {
      for (const one of ends) one.throwIfAborted();
      if (!known()) await Promise.race([ended, when("status", () => known() !== undefined)]);
      const { floor = null, failure = null } = known() ?? {};
      if (floor === null) throw failure ? RemudaError.fromFailure(failure) : RemudaError.client("client/no-floor");
      const gap = when("gap", ({ detail }) => detail.key === key).then(() => null);
      const failed = when("failure", ({ detail }) => detail.key === key).then(({ detail }) => detail.failure);
      await accept();
      const refused = await Promise.race([ended, gap, failed]);
      if (!refused) return;
      // What was known was of the subscription before this one: it asks again, and is told the same.
      if (refused.code !== "provider/cursor-too-old" || attempt === GAP_ATTEMPTS) throw RemudaError.fromFailure(refused);
    }
  } finally {
    end.abort();
  }
}
