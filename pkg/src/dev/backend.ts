/// <reference types="node" />
/** The provider behind the HTTP server of `remuda dev`: the native program, or WebAssembly. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";

export interface BackendOptions {
  /** The host and port that clients use. */
  host: string;
  data: string;
  /** Further arguments of `remuda-dev-provider serve`. */
  arguments: string[];
}

export interface Backend {
  /** The body of `GET /demo/info`. */
  info(): Promise<Uint8Array>;
  /** Answers a request whose body has been read. */
  answer(request: IncomingMessage, body: Buffer, response: ServerResponse): Promise<void>;
  /** Takes over a request for a WebSocket. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void;
  /** Resolves if the provider stops by itself, and rejects if it crashes. */
  ended: Promise<void>;
  /** Resolves when every record is durable. */
  stop(): Promise<void>;
}

export const SOCKET_REFUSAL = "offline, or no such stream, or not from this origin";

export function refuse(response: ServerResponse, status: number, code: string, message: string): void {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify({ code, message }));
}

/** Accepts a WebSocket and closes it, because a page can read a close reason but no HTTP refusal. At most 123 bytes. */
export function refuseSocket(request: IncomingMessage, socket: Duplex, head: Buffer, reason: string): void {
  new WebSocketServer({ noServer: true }).handleUpgrade(request, socket, head, (accepted) => {
    accepted.on("error", logSocketError).close(1008, reason);
  });
}

export function logSocketError(error: Error): void {
  console.error(`A WebSocket failed: ${error.message}`);
}
