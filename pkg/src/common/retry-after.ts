/** `Retry-After`, for every request that the package makes from JavaScript. `crate/web/src/network.rs` has the same rule. */
import { pause } from "./backoff.js";

/** A longer pause is shortened to this, so that one bad header cannot disable a client. */
const MAX_PAUSE_MS = 3_600_000;
/** A request waits for the rest of a pause that is this short. */
export const AWAITED_MS = 2_000;
const PAUSING_STATUSES = [429, 503];

interface Pause {
  status: number;
  fromMs: number;
  untilMs: number;
}

export type Send = (url: string, init: RequestInit) => Promise<Response>;

const pauses = new Map<string, Pause>();

/** The pause that an answer asks for, in seconds or as a date. Zero if it asks for none. */
export function requestedPauseMs(headers: Headers | undefined): number {
  const value = headers?.get("retry-after") ?? "";
  // The server's own date cancels a wrong clock.
  const nowMs = parseDate(headers?.get("date") ?? "") || Date.now();
  const pauseMs = /^[\d.]+$/.test(value) ? Number(value) * 1_000 : parseDate(value) - nowMs;
  return pauseMs > 0 ? Math.min(Math.ceil(pauseMs), MAX_PAUSE_MS) : 0;
}

/**
 * Like `fetch`, but sends nothing during a pause that an earlier answer in the same `scope` asked for.
 * It then repeats that refusal, with the rest of the pause. So no retry loop needs to read the header.
 */
export async function pacedFetch(
  url: string,
  init: RequestInit,
  scope = new URL(url).origin,
  send: Send = fetch,
): Promise<Response> {
  const current = pauses.get(scope);
  const leftMs = current ? remainingMs(current) : 0;
  if (current && leftMs > AWAITED_MS) {
    const seconds = Math.ceil(leftMs / 1_000);
    const headers = { "retry-after": `${seconds}` };
    return new Response(`the server has asked to wait for another ${seconds} s`, { status: current.status, headers });
  }
  if (leftMs > 0) await pause(leftMs, { signal: init.signal ?? undefined });
  const response = await send(url, init);
  if (PAUSING_STATUSES.includes(response.status)) record(scope, response);
  return response;
}

function record(scope: string, { status, headers }: Response): void {
  for (const [other, earlier] of pauses) if (remainingMs(earlier) <= 0) pauses.delete(other);
  const pauseMs = requestedPauseMs(headers);
  const fromMs = Date.now();
  if (pauseMs > 0) pauses.set(scope, { status, fromMs, untilMs: fromMs + pauseMs });
}

/** A clock that was set back ends the pause. */
function remainingMs({ fromMs, untilMs }: Pause): number {
  return Date.now() < fromMs ? 0 : untilMs - Date.now();
}

/** NaN unless it is an HTTP date. The oldest of its three forms names no zone. */
function parseDate(text: string): number {
  if (!/^[a-z]{3}/i.test(text)) return Number.NaN;
  return Date.parse(/ \d{4}$/.test(text) ? `${text} GMT` : text);
}
