import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { httpFetch, httpFetchText } from "../src/node/http-fetch.js";

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a request arrives with its length and headers, and requests share a connection", async () => {
  const ports = new Set<number | undefined>();
  const url = await serve(async (request, response) => {
    ports.add(request.socket.remotePort);
    const { method, headers } = request;
    const seen = [method, headers["content-length"], headers.accept, headers["user-agent"], await request.toArray()];
    response.writeHead(429, { "retry-after": "3" }).end(seen.join());
  });
  for (const body of ["one", new TextEncoder().encode("one")]) {
    const response = await httpFetch(new Request(url, { method: "POST", headers: { accept: "a/b" }, body }));
    expect([response.status, response.headers.get("retry-after")]).toEqual([429, "3"]);
    expect(await response.text()).toBe("POST,3,a/b,node,one");
    await setImmediate();
  }
  expect(ports.size).toBe(1);
});

test("a redirect is never followed", async () => {
  const paths: unknown[] = [];
  const url = await serve((request, response) => {
    paths.push(request.url);
    response.writeHead(307, { location: "/target" }).end();
  });
  await expect(httpFetch(url, { redirect: "error" })).rejects.toThrow(TypeError);
  await expect(httpFetch(url)).rejects.toThrow(TypeError);
  expect((await httpFetch(url, { redirect: "manual" })).headers.get("location")).toBe("/target");
  expect(paths).toEqual(["/", "/", "/"]);
});

test("a gzipped answer is unpacked, and an answer may have no body", async () => {
  const url = await serve(({ url }, response) =>
    url === "/"
      ? response.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync("text"))
      : response.writeHead(204).end(),
  );
  expect(await (await httpFetch(url)).text()).toBe("text");
  expect((await httpFetch(`${url}/empty`)).body).toBe(null);
});

test.each<[string, RequestListener]>([
  ["no answer", ({ socket }) => socket.destroy()],
  ["no HTTP", ({ socket }) => socket.end("hello\r\n\r\n")],
  ["an impossible status", (_, response) => response.writeHead(999).end()],
  ["an upgrade", (_, response) => response.writeHead(101, { connection: "upgrade", upgrade: "other" }).end()],
  ["a cut body", ({ socket }) => socket.end("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nx")],
  ["damaged gzip", (_, response) => response.writeHead(200, { "content-encoding": "gzip" }).end("text")],
])("%s is a TypeError, as each fault of the network", async (_, listener) => {
  const reading = httpFetch(await serve(listener)).then((response) => response.text());
  await expect(reading).rejects.toThrow(TypeError);
});

test.each(["head", "body", "gzipped body"])("a stalled %s can be aborted after a garbage collection", async (part) => {
  let onRequest = (): void => undefined;
  const requested = new Promise<void>((resolve) => (onRequest = resolve));
  const url = await serve((_, response) => {
    if (part === "gzipped body") response.setHeader("content-encoding", "gzip");
    if (part !== "head") response.flushHeaders();
    onRequest();
  });
  const end = new AbortController();
  const reading = httpFetch(url, { signal: end.signal }).then((response) => response.text());
  await requested;
  setFlagsFromString("--expose-gc");
  for (let round = 0; round < 3; round++) await setImmediate().then(runInNewContext("() => gc()"));
  end.abort();
  await expect(reading).rejects.toBe(end.signal.reason);
});

test("a reader that cancels closes the connection", async () => {
  let closed: Promise<unknown> | undefined;
  const url = await serve((_, response) => {
    closed = once(response, "close");
    response.write("x");
  });
  const reader = (await httpFetch(url)).body?.getReader();
  expect((await reader?.read())?.value).toEqual(Uint8Array.of(120));
  await reader?.cancel();
  await expect(closed).resolves.toEqual([]);
});

test("the deferred answer to a text behaves as a Response", async () => {
  const url = await serve(async (request, response) => {
    if (request.url === "/moved") response.writeHead(307, { location: "/" }).end();
    else response.writeHead(200, { "x-seen": `${request.headers.authorization}` }).end(`${await request.toArray()}`);
  });
  const init = { method: "POST", headers: { authorization: "a" }, body: "text", signal: new AbortController().signal };
  const response = await httpFetchText(url, init);
  expect([response.status, response.headers.get("X-Seen"), response.headers.get("other")]).toEqual([200, "a", null]);
  expect([response instanceof Response, response.ok, response.headers.has("x-seen")]).toEqual([true, true, true]);
  expect(await response.text()).toBe("text");
  await expect(httpFetchText(`${url}/moved`, init)).rejects.toThrow(TypeError);
  await expect(httpFetchText(url.replace("//", "//user:secret@"), init)).rejects.toThrow(TypeError);
});
