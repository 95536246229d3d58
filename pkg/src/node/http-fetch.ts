/// <reference types="node" />
/**
 * A client's requests over `node:http`.
 *
 * Node's `fetch` compiles its HTTP parser from WebAssembly in each process. That costs a short script more than all its requests.
 * It is still used where a proxy or the application has configured it.
 */
import type { Agent, IncomingMessage } from "node:http";
import { pipeline, type Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { deferred } from "./deferred.js";

/** Where `undici`, and the copy of it in Node, store their connections and their proxy. */
const DISPATCHER = Symbol.for("undici.globalDispatcher.1");
export const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];
const BODILESS = [204, 205, 304];
/** Some firewalls refuse a request without the first two. */
const DEFAULT_HEADERS = { accept: "*/*", "user-agent": "node", "accept-encoding": "gzip" };
/** Many servers close an idle connection after five seconds, and a request that is sent just then fails. */
const IDLE_MS = 4_000;

const agents: { http?: Agent; https?: Agent } = {};
/** Node creates a dispatcher at the first use of `Response`. This is that one, if this module was first to use it. */
let untouchedDispatcher: unknown;

/** The parts of a `Request` that an exchange reads. */
type Outgoing = Pick<Request, "url" | "method" | "redirect" | "signal"> & { headers: Iterable<[string, string]> };
type ToResponse = (request: Outgoing, answer: IncomingMessage) => Response;

const dispatcher = (): unknown => Reflect.get(globalThis, DISPATCHER);

/** Whether `fetch` may have a proxy, a dispatcher or a replacement. A thread that has already loaded it cannot tell. */
export function mayFetchBeConfigured(): boolean {
  const isNodesOwn = String(globalThis.fetch).includes("undici");
  return !isNodesOwn || dispatcher() !== untouchedDispatcher;
}

/** Call it before the first use of `Request`, `Response` or `Headers`, which loads all of `fetch`. */
function loadFetch(): void {
  if (!dispatcher() && globalThis.Response) untouchedDispatcher = dispatcher();
}

/** As `fetch`, but it follows no redirect: it rejects, unless `redirect` is "manual". */
export async function httpFetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
  loadFetch();
  const request = input instanceof Request && !init ? input : new Request(input, init);
  const body = request.body ? Buffer.from(await request.arrayBuffer()) : undefined;
  return send(request, body, toResponse);
}

/**
 * As {@link httpFetch}, for a text and a record of headers with lower-case names.
 * A caller that reads only the status, headers and body of a successful answer never loads `fetch`.
 */
export async function httpFetchText(url: string, init: RequestInit): Promise<Response> {
  const { method = "GET", redirect = "follow", signal, body } = init;
  const { username, password } = new URL(url);
  // `Request` refuses a URL with credentials.
  if (username || password || !signal || typeof body !== "string") return httpFetch(url, init);
  const headers = Object.entries(init.headers as Record<string, string>);
  return send({ url, method, redirect, signal, headers }, Buffer.from(body), toDeferredResponse);
}

async function send(request: Outgoing, body: Buffer | undefined, convert: ToResponse): Promise<Response> {
  request.signal.throwIfAborted();
  try {
    return await exchange(request, body, convert);
  } catch (cause) {
    throw failure(request, "fetch failed", cause);
  }
}

function exchange(request: Outgoing, body: Buffer | undefined, convert: ToResponse): Promise<Response> {
  const protocol = request.url.startsWith("https:") ? "https" : "http";
  // From Node 22 on, an `import` of these modules loads `fetch`.
  const transport = process.getBuiltinModule(`node:${protocol}`) as typeof import("node:http");
  agents[protocol] ??= new transport.Agent({ keepAlive: true, timeout: IDLE_MS });
  const headers = { ...DEFAULT_HEADERS, ...Object.fromEntries(request.headers) };
  return new Promise((resolve, reject) => {
    const sent = transport.request(request.url, { method: request.method, headers, agent: agents[protocol] });
    // The listener holds `request`. Its signal stops following the caller's once it is collected.
    const abort = (): void => void sent.destroy(request.signal.reason);
    request.signal.addEventListener("abort", abort);
    sent.on("error", reject);
    sent.on("close", () => {
      request.signal.removeEventListener("abort", abort);
      reject(new Error("the connection has closed without an answer"));
    });
    sent.on("response", (answer) => {
      try {
        resolve(convert(request, answer));
      } catch (thrown) {
        sent.destroy(thrown as Error);
      }
    });
    sent.end(body);
  });
}

function toResponse(request: Outgoing, answer: IncomingMessage): Response {
  const status = answer.statusCode ?? 0;
  if (REDIRECTS.includes(status) && request.redirect !== "manual") throw new Error("unexpected redirect");
  const headers = headersOf(answer);
  if (!BODILESS.includes(status)) return new Response(bodyOf(request, answer), { status, headers });
  answer.resume();
  return new Response(null, { status, headers });
}

function toDeferredResponse(request: Outgoing, answer: IncomingMessage): Response {
  const status = answer.statusCode;
  if (status !== 200) return toResponse(request, answer);
  const get = (name: string): string | null => headerOf(answer, name);
  const headers = deferred({ get }, () => headersOf(answer));
  const body = bodyOf(request, answer) as Response["body"];
  return deferred<Response>({ status, type: "default", headers, body }, () => {
    const init = { status, headers: headersOf(answer) };
    return new Response(body?.locked ? null : body, init);
  });
}

function headerOf(answer: IncomingMessage, name: string): string | null {
  return answer.headersDistinct[name.toLowerCase()]?.join(", ") ?? null;
}

function headersOf(answer: IncomingMessage): Headers {
  loadFetch();
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(answer.headersDistinct))
    for (const value of values) headers.append(name, value);
  return headers;
}

function bodyOf(request: Outgoing, answer: IncomingMessage): ReadableStream<Uint8Array> {
  const isGzipped = headerOf(answer, "content-encoding")?.toLowerCase() === "gzip";
  // The pipeline passes its errors to its last stream, whose reader gets them.
  const content = isGzipped ? pipeline(answer, createGunzip(), () => undefined) : answer;
  return toWebStream(request, content);
}

/** `Readable.toWeb` of Node 20 can throw an uncaught error when its reader cancels. */
function toWebStream(request: Outgoing, content: Readable): ReadableStream<Uint8Array> {
  const pieces: AsyncIterator<Buffer> = content[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const piece = await pieces
        .next()
        .catch((cause: unknown) => Promise.reject(failure(request, "terminated", cause)));
      if (piece.done) controller.close();
      else controller.enqueue(new Uint8Array(piece.value));
    },
    cancel: () => void content.destroy(),
  });
}

/** As with `fetch`, an abort has the signal's reason, and each fault of the network is a `TypeError`. */
function failure({ signal }: Outgoing, message: string, cause: unknown): unknown {
  return signal.aborted ? signal.reason : new TypeError(message, { cause });
}
