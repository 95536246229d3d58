/** Requests to the provider's presence relay, and their errors. `spec/PRESENCE.md` has the format. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { Link } from "../cbqs/page/store/link.js";
import { post, readChain } from "../cbqs/page/store/page-request.js";
import type { Answer, RequestLimits } from "../cbqs/store/http.js";
import { backoffMs, pauseUntilOnline } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";

const CODES = {
  "client/presence-denied": [
    "fix-request",
    "The provider refused presence in this lane. The grant must cover the lane, with CONSUME.",
  ],
  "client/presence-full": [
    "surface",
    "A limit on peers or watched lanes is reached. Leave the lanes that are not shown.",
  ],
  "client/presence-unreachable": [
    "retry",
    "The presence relay gave no usable answer, and is tried again. Check the network and the provider's version, and that the proxy forwards /snapshots.",
  ],
} as const;

/** The longest pause during an outage, and the pause after a refusal. */
const MAX_DELAY_MS = 2_000;
export const REFUSED_DELAY_MS = 5_000;
/** The pause between two requests. Changes within it travel together. */
export const PACE_MS = 50;

export function presenceError(code: keyof typeof CODES, details: string): RemudaError {
  const [remedy, meaning] = CODES[code];
  return new RemudaError({ code, remedy, meaning, details });
}

/** Uses the open WebSocket if it can. Otherwise it uses HTTP, unless `isLinkOnly`. */
export async function request(
  { remuda, isLinkOnly }: { remuda: Remuda; isLinkOnly: boolean },
  kind: "set" | "poll",
  body: object,
  limits: RequestLimits,
): Promise<Uint8Array> {
  const link = Link.of(remuda);
  let answer: Answer | null = (await link.isUsable()) ? await link.request(kind, body, limits) : null;
  if (!answer && isLinkOnly) throw presenceError("client/presence-unreachable", "no open connection carries presence");
  // An answer that is too long for the connection is fetched beside it.
  if (!answer || answer.status === 413)
    answer = await post(remuda, `presence-${kind}`, new TextEncoder().encode(JSON.stringify(body)), limits);
  const { status, bytes, cause } = answer;
  if (status === 200) return bytes;
  // The data key was rotated.
  if (status === 409) readChain(remuda);
  if (status === 403) throw presenceError("client/presence-denied", cause);
  throw presenceError(status === 507 ? "client/presence-full" : "client/presence-unreachable", cause);
}

/** The pause after `failures` failures in a row. It varies, so that clients do not return together. */
export function delayAfter({ code }: RemudaError, failures: number): number {
  if (code === "client/presence-denied" || code === "client/presence-full") return REFUSED_DELAY_MS;
  return backoffMs(failures, { firstMs: PACE_MS, longestMs: MAX_DELAY_MS });
}

/** Waits by the worker's clock, which a hidden tab does not slow down. It ends early with `signal`, the client or a network change. */
export async function pause(remuda: Remuda, ms: number, signal: AbortSignal): Promise<void> {
  await Promise.allSettled([pauseUntilOnline(ms, { signal }, remuda)]);
}
