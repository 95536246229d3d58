/** Answers requests and WebSockets to a provider in memory; every other goes where it went before. */
import { isReserved } from "./wire.js";
import type { ToClient, ToProvider } from "./wire.js";

const network = { fetch: self.fetch.bind(self), WebSocket: self.WebSocket };
const channels = new Map<string, BroadcastChannel>();
/** Who is told, by the id of a request or a connection. */
const open = new Map<string, (message: ToClient) => void>();

function say(host: string, message: ToProvider): void {
  let channel = channels.get(host);
  if (!channel) {
    channel = new BroadcastChannel(host);
    channel.onmessage = ({ data }: MessageEvent<ToClient>) => open.get(data.id)?.(data);
    channels.set(host, channel);
  }
  channel.postMessage(message);
}

async function answer(request: Request): Promise<Response> {
  const { hostname, pathname, search } = new URL(request.url);
  const id = crypto.randomUUID();
  const asked = { method: request.method, path: pathname + search, headers: [...request.headers] };
  const body = new Uint8Array(await request.arrayBuffer());
  try {
    return await new Promise((resolve, reject) => {
      if (request.signal.aborted) reject(request.signal.reason);
      request.signal.addEventListener("abort", () => reject(request.signal.reason));
      open.set(id, (message) => {
        const response = message.type === "response" ? message.response : null;
        if (response) resolve(new Response(response.status === 204 ? null : new Uint8Array(response.body), { status: response.status, headers: response.headers }));
        else reject(new TypeError("Failed to fetch"));
      });
      say(hostname, { id, type: "request", ...asked, body });
    });
  } finally {
    open.delete(id);
  }
}

self.fetch = (input, init) => {
  const url = new URL(input instanceof Request ? input.url : input, self.location.href);
  return isReserved(url) ? answer(new Request(input, init)) : network.fetch(input, init);
};

/** What a client uses of a WebSocket. */
class MemorySocket extends EventTarget {
  binaryType: BinaryType = "arraybuffer";
  readonly #id = crypto.randomUUID();
  readonly #host: string;

  constructor(url: URL) {
    super();
    this.#host = url.hostname;
    open.set(this.#id, (message) => this.#receive(message));
    say(this.#host, { id: this.#id, type: "connect", path: url.pathname });
  }

  send(frame: Uint8Array): void {
    say(this.#host, { id: this.#id, type: "frame", frame: new Uint8Array(frame) });
  }

  close(): void {
    if (!open.has(this.#id)) return;
    say(this.#host, { id: this.#id, type: "close" });
    this.#receive({ id: this.#id, type: "closed", code: 1000 });
  }

  #receive(message: ToClient): void {
    if (message.type === "connected") {
      this.dispatchEvent(new Event("open"));
    } else if (message.type === "frame") {
      this.dispatchEvent(new MessageEvent("message", { data: new Uint8Array(message.frame).buffer }));
    } else if (message.type === "closed") {
      open.delete(this.#id);
      this.dispatchEvent(new CloseEvent("close", { code: message.code }));
    }
  }
}

self.WebSocket = new Proxy(network.WebSocket, {
  construct(target, args: [string | URL, ...unknown[]]) {
    const url = new URL(args[0]);
    return isReserved(url) ? new MemorySocket(url) : (Reflect.construct(target, args) as WebSocket);
  },
});
