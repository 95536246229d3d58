import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test } from "vitest";
import { keepRequestsAbortable } from "../src/node/fetch.js";

test("a stalled answer can be aborted after a garbage collection, and a redirect fails", async () => {
  const server = createServer(({ url }, response) =>
    url === "/moved" ? response.writeHead(302, { location: "/" }).end() : response.write("x"),
  );
  const original = { fetch };
  onTestFinished(() => {
    Object.assign(globalThis, original);
    server.close().closeAllConnections();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  keepRequestsAbortable();
  await expect(fetch(new Request(`${url}/moved`, { redirect: "error" }))).rejects.toThrow(TypeError);

  const end = new AbortController();
  const response = await fetch(new Request(url, { redirect: "error", signal: end.signal }));
  const body = response.text();
  setFlagsFromString("--expose-gc");
  for (let round = 0; round < 3; round++) await setImmediate().then(runInNewContext("() => gc()"));
  end.abort();
  await expect(body).rejects.toMatchObject({ name: "AbortError" });
  expect(response.bodyUsed).toBe(true);
});
