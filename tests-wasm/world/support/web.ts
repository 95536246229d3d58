/** `fetch` and `WebSocket` of a realm, on the world's network. CORS is left to the tests in a real browser. */
import { type Connection, type Link, type Peer, Refusal } from "./network.js";
import { emit, messageEvent, type Realm } from "./realm.js";
import { packageFile } from "./scripts.js";

const NOTHING = new Uint8Array();
/** RFC 6455: the connection ended without a close frame. */
const ABNORMAL = 1006;

/**
 * Node's constructor must not get the signal. It would follow the signal only until a garbage collection.
 * It would also keep the signal in a global registry, and with it the whole world of an unanswered request.
 */
function newRequest(input: RequestInfo | URL, init?: RequestInit): Request {
  const signal = init?.signal ?? (input as Request).signal;
  const request = new Request(input, { ...init, signal: null });
  return signal ? Object.defineProperty(request, "signal", { value: signal }) : request;
}

/** A browser's additions to a request. */
export interface Site {
  origin: string;
  cookie: string;
}

class CloseEvent extends Event {
  readonly reason = "";
  readonly wasClean: boolean;
  readonly code: number;

  constructor(type: string, { code }: { code: number }) {
    super(type);
    [this.code, this.wasClean] = [code, code !== ABNORMAL];
  }
}

export function webGlobals(realm: Realm, link: Link, site?: Site): object {
  const { network } = link;
  const inRealm = (callback: () => void): unknown => realm.at(network.clock.now, callback);
  const resolveUrl = (input: RequestInfo | URL): RequestInfo | URL =>
    input instanceof Request ? input : new URL(input, site?.origin);

  async function fetch(input: RequestInfo | URL, init?: RequestInit): Promise<Response> {
    const request = newRequest(resolveUrl(input), init);
    const { method, url, signal, redirect } = request;
    const { host, origin, pathname } = new URL(url);
    signal.throwIfAborted();
    if (url.startsWith(realm.scope.packageUrl)) return cachedFile(url.slice(realm.scope.packageUrl.length));
    const body = new Uint8Array(await request.arrayBuffer());
    const headers = new Headers([...request.headers, ["host", host]]);
    if (site) headers.set("origin", site.origin);
    if (site?.cookie && origin === site.origin && request.credentials !== "omit") headers.set("cookie", site.cookie);
    if (realm.isEnded) return new Promise(() => {});

    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const hungUp = new AbortController();
      const connection = network.open(link, url, () => {
        hungUp.abort();
        inRealm(() => reject(new TypeError("Failed to fetch")));
      });
      // The request may still arrive, before the server notices that its client has left.
      const hangUp = (): void =>
        connection.carry("up", "hang-up", NOTHING, () => {
          connection.forget();
          hungUp.abort();
        });
      const withdraw = realm.onEnd(hangUp);
      const abort = (): void => {
        reject(signal.reason);
        hangUp();
      };
      signal.addEventListener("abort", abort);
      connection.carry("up", `${method} ${pathname}`, body, async () => {
        network.requests.push({ host, from: link.name, line: `${method} ${pathname}` });
        const received = newRequest(url, {
          method,
          headers,
          redirect,
          signal: hungUp.signal,
          ...(body.length > 0 && { body }),
        });
        try {
          const answer = await network.server(host).fetch(received, link);
          const bytes = new Uint8Array(await answer.arrayBuffer());
          connection.carry("down", `${answer.status} ${pathname}`, bytes, () => {
            connection.forget();
            withdraw();
            const response = new Response(answer.status === 204 ? null : bytes, answer);
            inRealm(() => {
              signal.removeEventListener("abort", abort);
              resolve(Object.defineProperty(response, "url", { value: url }));
            });
          });
        } catch (thrown) {
          if (!(thrown instanceof Refusal)) throw thrown;
          connection.reset();
        }
      });
    });
  }

  class WebSocket extends EventTarget {
    readyState = 0;
    readonly bufferedAmount = 0;
    readonly #connection: Connection;
    readonly #withdraw = realm.onEnd(() => this.close(1001));
    #server: Peer | undefined;

    constructor(readonly url: string) {
      super();
      const { host, pathname } = new URL(url);
      const connection = network.open(link, url, () => {
        this.#hangUp(ABNORMAL);
        this.#closed(ABNORMAL);
      });
      this.#connection = connection;
      if (realm.isEnded) connection.reset();
      const client: Peer = {
        send: (message) => connection.carry("down", "frame", message, () => this.#received(message)),
        close: (code) => connection.carry("down", `close ${code}`, NOTHING, () => this.#closed(code)),
      };
      connection.hold("up", link.handshakeMs);
      connection.carry("up", `WS ${pathname}`, NOTHING, () => {
        network.requests.push({ host, from: link.name, line: `WS ${pathname}` });
        const request = new Request(url, { headers: site && { origin: site.origin } });
        this.#server = network.server(host).socket(request, client, link);
        if (!this.#server) return connection.reset();
        connection.carry("down", "open", NOTHING, () => inRealm(() => this.#opened()));
      });
    }

    send(message: Uint8Array): void {
      if (this.readyState === 0) throw new DOMException("The WebSocket is still connecting.", "InvalidStateError");
      const copy = new Uint8Array(message);
      if (this.readyState === 1) this.#connection.carry("up", "frame", copy, () => this.#server?.send(copy));
    }

    close(code = 1000): void {
      if (this.readyState > 1) return;
      this.readyState = 2;
      this.#connection.carry("up", "close", NOTHING, () => {
        this.#hangUp(code);
        this.#closed(code);
      });
    }

    /** The `ws` package has this method. */
    once(): void {}

    #opened(): void {
      if (this.readyState > 0) return;
      this.readyState = 1;
      emit(this, new Event("open"));
    }

    #received(message: Uint8Array): void {
      inRealm(() => this.readyState === 1 && emit(this, messageEvent(new Uint8Array(message).buffer)));
    }

    #hangUp(code: number): void {
      this.#server?.close(code);
      this.#server = undefined;
    }

    #closed(code: number): void {
      this.#connection.forget();
      this.#withdraw();
      inRealm(() => {
        if (this.readyState === 3) return;
        this.readyState = 3;
        emit(this, new CloseEvent("close", { code }));
      });
    }
  }

  const RelativeRequest = new Proxy(Request, { construct: (_, [input, init]) => newRequest(resolveUrl(input), init) });
  return { fetch, WebSocket, CloseEvent, Request: RelativeRequest };
}

/** The package's own files come from the HTTP cache, so they also load offline. */
function cachedFile(path: string): Response {
  const type = path.endsWith(".wasm") ? "application/wasm" : "text/javascript";
  // `Response` would copy a buffer, and a module has megabytes.
  const body = new ReadableStream({
    start(controller) {
      controller.enqueue(packageFile(path));
      controller.close();
    },
  });
  const response = new Response(body, { headers: { "content-type": type } });
  return Object.assign(response, { arrayBuffer: async () => packageFile(path).buffer });
}
