/** How a client's worker and the page that has the provider in memory talk: by a broadcast channel that is called as the provider's host. */

/** Hosts that no network answers for (RFC 6761 §6.2). */
const RESERVED = ".remuda.test";

/** From a client. `id` is of one request or one connection. */
export type ToProvider = { id: string } & (
  | { type: "request"; method: string; path: string; headers: [string, string][]; body: Uint8Array }
  | { type: "connect"; path: string }
  | { type: "frame"; frame: Uint8Array }
  | { type: "close" }
);

/** To the client that has this `id` open; null: the network fails. */
export type ToClient = { id: string } & (
  | { type: "response"; response: { status: number; headers: [string, string][]; body: Uint8Array } | null }
  | { type: "connected" }
  | { type: "frame"; frame: Uint8Array }
  | { type: "closed"; code: number }
);

export function newHost(): string {
  return `${crypto.randomUUID()}${RESERVED}`;
}

export function isReserved(url: URL): boolean {
  return url.hostname.endsWith(RESERVED);
}
