/** gRPC errors, limits and sender state, against Connect's server. */
import { once } from "node:events";
import { Code, ConnectError } from "@connectrpc/connect";
import type { Page } from "@playwright/test";
import { field, group, openTopics, publish, type TopicsWindow, welcome } from "../support/backend.js";
import type { ConnectBackend } from "../support/connect.js";
import { expect, test } from "../support/topic-test.js";

declare const window: Window & TopicsWindow;

const GRPC_WEB = { "content-type": "application/grpc-web+proto" };

function fail(code: Code, message = ""): never {
  throw new ConnectError(message, code);
}

function header(flag: number, length: number): Buffer {
  const bytes = Buffer.alloc(5, flag);
  bytes.writeUInt32BE(length, 1);
  return bytes;
}

const enqueue = (page: Page, text: string) =>
  page.evaluate(
    async ([topic, text]) => (await window.topics.send(topic, new TextEncoder().encode(text))).number,
    [group(1), text],
  );
const outcome = (page: Page, number: bigint) =>
  page.evaluate(
    ({ topic, number }) =>
      window.topics.confirmed(topic, number).then(
        () => "confirmed",
        ({ code, meaning }) => `${code} ${meaning}`,
      ),
    { topic: group(1), number },
  );
const send = async (page: Page, text: string) => outcome(page, await enqueue(page, text));
const sync = (page: Page) =>
  page.evaluate(() =>
    window.topics.sync({ timeoutMs: 600_000 }).then(
      () => "synced",
      ({ unfinished }) => unfinished.map(({ cause }) => cause).join(),
    ),
  );
const stored = (page: Page) => page.evaluate(async () => (await window.topics.usage()).items);
const expectStatus = (page: Page, status: object) =>
  expect.poll(() => page.evaluate(() => window.statuses)).toContainEqual(expect.objectContaining(status));
const textOf = ({ payload }) => Buffer.from(payload.value.data.subarray(16)).toString();
const attempts = (connect: ConnectBackend) =>
  connect.callsOf("Publish").map(({ request }) => textOf(request.envelopes[0]));
const numbered = (count: number) => Array.from({ length: count }, (_, index) => index + 1);

test("an expired token keeps the queue, and a token function is called once per rejection", async ({
  page,
  site,
  connect,
}) => {
  let valid = "Bearer 3";
  connect.before = (_, __, headers) => headers.get("authorization") === valid || fail(Code.Unauthenticated);
  await openTopics(page, site, connect.url, [1], { authorization: "Bearer old" });
  for (const text of ["a", "b", "c"]) await enqueue(page, text);
  await expect.poll(() => attempts(connect)).toContain("a");
  expect(await sync(page)).toBe("no-target");
  await expectStatus(page, { code: "UNAUTHENTICATED" });

  let calls = 0;
  await page.exposeFunction("token", async () =>
    ++calls === 1 ? Promise.reject(new Error("offline")) : `Bearer ${calls}`,
  );
  await openTopics(page, site, connect.url, [1]);
  expect(await outcome(page, 3n)).toBe("confirmed");
  valid = "Bearer 4";
  expect(await Promise.all([send(page, "d"), sync(page)])).toEqual(["confirmed", "synced"]);
  expect([calls, connect.rows.map(({ envelope }) => textOf(envelope))]).toEqual([4, ["a", "b", "c", "d"]]);
});

test("HTTP errors have gRPC codes and discard nothing", async ({ page, site, connect }) => {
  const codes = {
    400: "INTERNAL",
    401: "UNAUTHENTICATED",
    403: "PERMISSION_DENIED",
    404: "UNIMPLEMENTED",
    429: "UNAVAILABLE",
    500: "UNKNOWN",
  };
  for (const [status, code] of Object.entries(codes)) {
    connect.raw = (method, response) => method === "Publish" && response.writeHead(Number(status)).end();
    await openTopics(page, site, connect.url, [1]);
    await enqueue(page, status);
    await expectStatus(page, { code, httpStatus: Number(status) });
  }
  connect.raw = () => false;
  await openTopics(page, site, connect.url, [1]);
  expect(await outcome(page, 6n)).toBe("confirmed");
  expect(connect.rows.map(({ envelope }) => textOf(envelope))).toEqual(Object.keys(codes));
});

test("every method waits for the retry delay", async ({ page, site, connect }) => {
  connect.before = (method) => {
    if (connect.callsOf(method).length > 1) return;
    const error = new ConnectError("slow down", Code.ResourceExhausted);
    error.details.push(
      { type: "google.rpc.RetryInfo", value: field(1, Buffer.of(8, 1)) },
      { type: "google.rpc.ErrorInfo", value: field(1, Buffer.from("RATE_LIMITED")) },
    );
    throw error;
  };
  await openTopics(page, site, connect.url, [1]);
  expect(await Promise.all([send(page, "a"), sync(page)])).toEqual(["confirmed", "synced"]);
  await expectStatus(page, { code: "RESOURCE_EXHAUSTED", reason: "RATE_LIMITED", retryAfterMs: 1_000 });
  for (const method of ["Publish", "QueryNewest", "SubscribeStatic"]) {
    await expect.poll(() => connect.callsOf(method).length).toBeGreaterThan(1);
    const [first, second] = connect.callsOf(method);
    expect(second.atMs - first.atMs, method).toBeGreaterThan(990);
  }
});

test("OUT_OF_RANGE is settled by a query, and no hopeless send blocks the next", async ({ page, site, connect }) => {
  await openTopics(page, site, connect.url, [1]);
  connect.after = (method) => method === "Publish" && fail(Code.OutOfRange);
  expect(await send(page, "stored")).toBe("confirmed");
  connect.after = () => undefined;
  connect.before = (method) => method === "Publish" && fail(Code.OutOfRange);
  expect(await send(page, "not stored")).toMatch(/^send.backend-refused .*OUT_OF_RANGE/);
  connect.before = (method) => method === "Publish" && fail(Code.ResourceExhausted, "message is larger than the limit");
  expect(await send(page, "large")).toMatch(/smaller message/);
  expect(attempts(connect)).toEqual(["stored", "not stored", "large"]);
  connect.before = () => undefined;
  connect.raw = (method, response) => method === "Publish" && response.writeHead(413).end();
  expect(await send(page, "large for a proxy")).toMatch(/smaller message/);
  connect.raw = () => false;
  expect(await send(page, "stored")).toMatch(/ALREADY_EXISTS/);
  expect(await send(page, "reject")).toMatch(/^send.backend-refused/);
  expect(await send(page, "last")).toBe("confirmed");
  expect(await stored(page)).toBe(2);
  const burst = await page.evaluate(
    (topic) => Promise.all(Array.from({ length: 20 }, (_, byte) => window.topics.send(topic, Uint8Array.of(byte)))),
    group(1),
  );
  expect(burst.map(({ number }) => Number(number) - 7)).toEqual(numbered(20));
});

test("requests shrink to the backend's limits, and a refused topic stops only itself", async ({
  page,
  site,
  connect,
}) => {
  for (const number of numbered(7)) await publish(connect.url, number, numbered(10).map(String));
  connect.before = (_, { topics, queries = topics ?? [] }) =>
    (queries.length > 3 || queries.some(({ topic }) => (topic.topic ?? topic)[1] === 7)) && fail(Code.InvalidArgument);
  connect.after = (_, rows) => rows.length > 8 && fail(Code.OutOfRange);
  await openTopics(page, site, connect.url, numbered(7));
  await expect.poll(() => stored(page)).toBe(60);
  expect(await sync(page)).toBe("no-target");
  await publish(connect.url, 6, ["live"]);
  await expect.poll(() => stored(page)).toBe(61);
});

test("a sync ends at once when even one row is too large", async ({ page, site, connect }) => {
  await publish(connect.url, 1, ["a"]);
  connect.before = (method) =>
    method === "QueryNewest" || fail(method === "Query" ? Code.OutOfRange : Code.Unavailable);
  await openTopics(page, site, connect.url, [1]);
  expect(await sync(page)).toBe("refused");
  expect(connect.callsOf("Query").map(({ request }) => request.limit)).toEqual([
    1000, 500, 250, 125, 62, 31, 15, 7, 3, 1,
  ]);
});

test("the guard hangs up at a frame's header, and joins split trailers", async ({ page, site, connect }) => {
  await openTopics(page, site, connect.url, [1]);
  // The declared bytes never follow, so a client that buffers first would wait for ever.
  for (const bytes of [
    header(0, 25 * 2 ** 20 + 1),
    header(128, 2 ** 32 - 1),
    Buffer.concat([header(0, 0), header(0, 9)]),
  ]) {
    let closed: Promise<unknown>;
    connect.raw = (method, response) => {
      if (method !== "QueryNewest") return false;
      closed = once(response, "close");
      response.writeHead(200, GRPC_WEB).write(bytes);
      return true;
    };
    expect(await sync(page)).toBe("no-target");
    await closed;
  }
  expect(await page.evaluate(() => window.failures)).toEqual([
    "streaming/message-too-large",
    "streaming/message-too-large",
    "backend/status",
  ]);
  connect.raw = (method, response) => {
    if (method !== "QueryNewest") return false;
    response.writeHead(200, GRPC_WEB).write(Buffer.concat([header(0, 0), header(128, 14), Buffer.from("grpc-st")]));
    return setTimeout(() => response.end("atus: 7"), 100);
  };
  expect(await sync(page)).toBe("no-target");
  await expectStatus(page, { code: "PERMISSION_DENIED" });
  expect(await page.workers()[0].evaluate(() => String(fetch))).toContain("fetch() { [native code] }");
});

test("sender state survives refusals and reloads, and a refused welcome spares the others", async ({
  page,
  site,
  connect,
}) => {
  const worker = `serveTopics({
    process: ({ state, own }) => (own[0] === 114 ? { outcome: "rejected", reason: 1 } : { outcome: "applied", state }),
    prepare: ({ state, content }) => ({
      data: Uint8Array.of(...Array(16).fill(1), 65 + state[0]),
      signature: content,
      staged: content,
      state: Uint8Array.of(state[0] + 1),
      followUp: content[0] === 119 ? ${JSON.stringify(numbered(5).map((number) => [...welcome(number, Buffer.of(number))]))} : [],
    }),
  });`;
  connect.before = (method) => method === "Publish" && fail(Code.InvalidArgument);
  await openTopics(page, site, connect.url, [1], { worker });
  expect(await send(page, "a")).toMatch(/INVALID_ARGUMENT/);
  connect.before = (_, { envelopes = [] }) =>
    envelopes.some(({ payload }) => payload.value.version?.value.data[0] === 2) && fail(Code.InvalidArgument);
  await openTopics(page, site, connect.url, [1], { worker });
  expect(await send(page, "b")).toBe("confirmed");
  expect(await send(page, "rejected by ourselves")).toMatch(/^send.processor-refused/);
  expect(attempts(connect).join("")).toBe("ABCDEFGHIJK");
  expect([...connect.rows[0].envelope.payload.value.signature]).toEqual([98]);
  expect(await send(page, "welcome")).toMatch(/INVALID_ARGUMENT/);
  expect(connect.rows.slice(-4).map(({ meta }) => meta.topic.topic[1])).toEqual([1, 3, 4, 5]);
});

test("text and buffers are sent whole, and a mistake names its argument", { tag: "@quick" }, async ({
  page,
  site,
  connect,
}) => {
  await openTopics(page, site, connect.url, [1]);
  const messages = await page.evaluate(async (topic) => {
    for (const content of ["text", Uint8Array.of(104, 105).buffer]) {
      const { number } = await window.topics.send(`0x${topic}`, content);
      await window.topics.confirmed(topic, Number(number));
    }
    const mistakes = [window.topics.send(topic, { text: "" }), window.topics.queued(1), window.topics.follow(topic)];
    return (await Promise.allSettled(mistakes)).map(({ reason }) => reason.message);
  }, group(1));
  expect(attempts(connect)).toEqual(["text", "hi"]);
  expect(messages).toEqual(["`content`", "`group`", "`topics`"].map((name) => expect.stringContaining(name)));
});

test("a refused send stays refused, and a number that was never sent is not confirmed", async ({
  page,
  site,
  connect,
}) => {
  connect.before = (method) => method !== "Publish" || fail(Code.PermissionDenied);
  await openTopics(page, site, connect.url, [1]);
  const number = await enqueue(page, "refused");
  const wait = ([topic, number]) =>
    window.topics.confirmed(topic, number, { timeoutMs: Infinity }).catch((it) => it.code);
  expect(await page.evaluate(wait, [group(1), number])).toBe("send/backend-refused");
  await openTopics(page, site, connect.url, [1]);
  expect(await outcome(page, number)).toContain("send/backend-refused");
  expect(await outcome(page, number + 1n)).toContain("misuse/argument");
});

test("a worker may await before it serves, and each backend has its own leader", async ({ page, site, connect }) => {
  await page.goto(site);
  const seen = await page.evaluate(async (endpoint) => {
    const { openTopics } = await import("/pkg/dist/streaming.js");
    const source = `import { serveTopics } from "${location.origin}/pkg/dist/streaming-worker.js";
      await new Promise((resolve) => setTimeout(resolve, 200));
      serveTopics({ process: () => ({ outcome: "rejected", reason: 1 }) });`;
    const worker = () =>
      new Worker(URL.createObjectURL(new Blob([source], { type: "text/javascript" })), { type: "module" });
    const open = (more) => openTopics({ endpoint, allowLoopback: true, worker, ...more });
    const role = (more) =>
      open(more).then(
        (it) => it.role,
        (error) => error.message,
      );
    const [first, other] = [await open(), { endpoint: `${endpoint}/other` }];
    const meanwhile = [await role(other), await role({ ...other, database: "other" })];
    await first.close();
    return [...meanwhile, await role(other)];
  }, connect.url);
  expect(seen).toEqual(["owner", "owner", "follower"]);
});

test("a missing CORS header is a failure, and discards nothing", async ({ page, site, connect }) => {
  connect.raw = (_, response) => response.removeHeader("access-control-allow-origin");
  await openTopics(page, site, connect.url, [1]);
  const number = await enqueue(page, "one");
  const codes = expect.arrayContaining(["backend/unreachable", "streaming/no-status"]);
  await expect.poll(() => page.evaluate(() => window.failures)).toEqual(codes);
  connect.raw = () => false;
  expect(await outcome(page, number)).toBe("confirmed");
  expect(await stored(page)).toBe(1);
});

test("topics resume after a lost connection to the database, until they close", async ({ page, site, connect }) => {
  await openTopics(page, site, connect.url, [1]);
  expect(await send(page, "one")).toBe("confirmed");
  const replaced = page.waitForEvent("worker");
  await page.workers()[0].evaluate(() => {
    IDBDatabase.prototype.transaction = () => {
      throw new DOMException("Connection to Indexed Database server lost", "UnknownError");
    };
  });
  await replaced;
  expect(await send(page, "two")).toBe("confirmed");
  expect(await stored(page)).toBe(2);
  expect(await page.evaluate(() => window.topics.close().then(() => window.topics.status.state))).toBe("closed");
});
