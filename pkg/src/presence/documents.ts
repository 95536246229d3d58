/** The presence of Yjs documents. */
import type { Remuda } from "../cbqs/page/remuda.js";
import { Poller } from "./poller.js";
import { Presence } from "./presence.js";

/** Documents have their own limit on lanes, so that they leave room for the application's `presence`. */
const pollers = new WeakMap<Remuda, Poller>();

/** Null if the client's documents already watch as many lanes as they may. */
export function joinLane<State>(remuda: Remuda, lane: string): Presence<State> | null {
  const poller = pollers.get(remuda) ?? new Poller(remuda, true);
  pollers.set(remuda, poller);
  return poller.isFull ? null : new Presence(remuda, { lane }, poller);
}
