/** The server of the plain clients: chats, presence and files, all in memory. Its time is not measured. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { type WebSocket, WebSocketServer } from "ws";
import { decodeFrame, encodeFrame } from "../../pages/breadth/plain/frame.js";
import type { Bytes } from "../../pages/breadth/plain/store.js";

const PAGE_MESSAGES = 500;

interface Channel<Content> {
  content: Content;
  sockets: Set<WebSocket>;
}

function channels<Content>(create: () => Content): (name: string) => Channel<Content> {
  const all: Record<string, Channel<Content>> = {};
  return (name) => {
    all[name] ??= { content: create(), sockets: new Set() };
    return all[name];
  };
}

function serveChats(): (socket: WebSocket, frame: Bytes) => void {
  const laneOf = channels<Bytes[]>(() => []);
  function send(socket: WebSocket, lane: string, from: number, end: number): void {
    for (let first = Math.max(0, from); first < end; first += PAGE_MESSAGES) {
      const page = laneOf(lane).content.slice(first, Math.min(end, first + PAGE_MESSAGES));
      socket.send(encodeFrame({ type: "messages", lane, first }, page));
    }
  }
  return (socket, frame) => {
    const [header, bodies] = decodeFrame(frame);
    if (header.type === "saved" || header.type === "messages") throw new Error(`A client sent ${header.type}.`);
    const { content, sockets } = laneOf(header.lane);
    if (header.type === "earlier") send(socket, header.lane, header.first - header.count, header.first);
    else if (header.type === "follow") {
      sockets.add(socket);
      send(socket, header.lane, Math.max(header.first, content.length - (header.last ?? Infinity)), content.length);
    } else {
      content.push(...bodies);
      socket.send(encodeFrame({ type: "saved", id: header.id }));
      for (const reader of sockets) send(reader, header.lane, content.length - bodies.length, content.length);
    }
  };
}

function servePresence(): (socket: WebSocket, message: Bytes) => void {
  const roomOf = channels<Record<string, unknown>>(() => ({}));
  return (socket, message) => {
    const { room, user, state } = JSON.parse(message.toString());
    const { content, sockets } = roomOf(room);
    if (!sockets.has(socket)) socket.send(JSON.stringify(content));
    sockets.add(socket);
    if (!state) return;
    content[user] = state;
    for (const peer of sockets) if (peer !== socket) peer.send(JSON.stringify({ [user]: state }));
  };
}

export async function startPlainServer(): Promise<{ url: string; close(): void }> {
  const files = new Map<string | undefined, Buffer>();
  const server = createServer(async (request, response) => {
    if (request.method === "POST") files.set(request.url, await buffer(request));
    response.setHeader("access-control-allow-origin", "*");
    response.end(request.method === "GET" ? files.get(request.url) : undefined);
  });
  const [chats, presence] = [serveChats(), servePresence()];
  const sockets = new WebSocketServer({ server }).on("connection", (socket, { url }) =>
    socket.on("message", (message) => (url === "/chat" ? chats : presence)(socket, message as Bytes)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      for (const socket of sockets.clients) socket.terminate();
      server.close().closeAllConnections();
    },
  };
}
