/** What a developer's own tests look like with `remuda/testing`: the client that ships, against a provider that does what it is told. */
import type * as Client from "remuda";
import { connect } from "remuda";
import type * as Admin from "remuda/admin";
import type * as Testing from "remuda/testing";
import { LIES, startProvider } from "remuda/testing/node";
import { servePackage } from "../support/package.js";
import { expect, test } from "../support/test.js";

let served: Awaited<ReturnType<typeof servePackage>>;
test.beforeAll(async () => void (served = await servePackage()));
test.afterAll(() => served.close());

test("a provider in memory is cut, killed and caught lying, and nothing is lost", async ({ page }) => {
  await page.goto(served.url);
  const told = await page.evaluate(async (url) => {
    const { connect } = (await import(`${url}/index.js`)) as typeof Client;
    const { memoryProvider, LIES } = (await import(`${url}/testing/index.js`)) as typeof Testing;
    const provider = await memoryProvider({ lanes: 2, batchMs: 20 });
    const remuda = await connect(provider.options);
    const lane = provider.lanes[0]!.id;
    const items = remuda.subscribe({ lanes: [lane], verification: "scoped-proofs" })[Symbol.asyncIterator]();
    const next = async () => {
      for (;;) {
        const { value } = await items.next();
        if (value?.kind === "record" && value.payload) return new TextDecoder().decode(value.payload);
      }
    };
    const first = next();
    while (remuda.status.subscriptions[0]?.state !== "live") await new Promise((resolve) => setTimeout(resolve, 5));

    await provider.write(lane, "from somebody else");
    const seen = [await first];
    await provider.fault({ cut: true, refuse: 3914 });
    await (await remuda.append({ lane, payload: new TextEncoder().encode("from here, over a cut") })).durable;
    seen.push(await next());
    await provider.play([{ fault: { delayMs: 5 } }, { restart: true, afterMs: 5 }, { write: { lane, text: "after a crash" } }]);
    seen.push(await next());

    await provider.lie("withhold-record");
    await provider.write(lane, "withheld");
    const code = await next().catch((error: Client.RemudaError) => error.code);
    await remuda.close();
    provider.close();
    return { seen, code, expected: LIES["withhold-record"] };
  }, `${served.url}/pkg/dist`);
  expect(told.seen).toEqual(["from somebody else", "from here, over a cut", "after a crash"]);
  expect(told.code).toBe(told.expected);
});

test("a page follows a provider that its test starts, kills and starts again", async ({ page }) => {
  const provider = await startProvider({ lanes: 2, class: "standard" });
  try {
    const lane = provider.lanes[0]!.id;
    await provider.write(lane, "before");
    await page.goto(served.url);
    const seen = page.evaluate(
      async ({ url, at, lane }) => {
        const { connect } = (await import(`${url}/index.js`)) as typeof Client;
        const { attachProvider } = (await import(`${url}/testing/index.js`)) as typeof Testing;
        const remuda = await connect((await attachProvider(at)).options);
        const seen: string[] = [];
        for await (const item of remuda.subscribe({ lanes: [lane], verification: "receipts" })) {
          if (item.kind !== "standard-record" || !item.payload) continue;
          seen.push(new TextDecoder().decode(item.payload));
          document.title = String(seen.length);
          if (seen.length === 2) break;
        }
        await remuda.close();
        return seen;
      },
      { url: `${served.url}/pkg/dist`, at: provider.url, lane },
    );
    await expect(page).toHaveTitle("1");
    await provider.kill();
    await provider.start();
    await provider.write(lane, "after");
    expect(await seen).toEqual(["before", "after"]);
  } finally {
    await provider.close();
  }
});

test("a provider in memory lies on a default stream that the page has created", async ({ page }) => {
  await page.goto(served.url);
  const code = await page.evaluate(async (url) => {
    const { connect } = (await import(`${url}/index.js`)) as typeof Client;
    const { accessHandler, createStream, generateOwnerKeys } = (await import(`${url}/admin.js`)) as typeof Admin;
    const provider = await ((await import(`${url}/testing/index.js`)) as typeof Testing).memoryProvider();
    const { node, worker } = provider.options;
    const stream = await createStream({ node: String(node), keys: generateOwnerKeys(), state: "owner", name: "team" });
    const [access, network] = [accessHandler({ stream, authorize: () => ({ user: "alice" }) }), self.fetch];
    self.fetch = (input, init) => (String(input).endsWith("/access") ? access(new Request(input, init)) : network(input, init));
    const remuda = await connect("/access", { token: "alice", worker: worker! });
    const chat = await remuda.messages("chat");
    const messages = chat[Symbol.asyncIterator]();
    await chat.append("honest");
    await messages.next();
    await provider.lie("wrong-key");
    await chat.append("signed by a stranger");
    const code = await messages.next().catch((error: Client.RemudaError) => error.code);
    await remuda.close();
    provider.close();
    return code;
  }, `${served.url}/pkg/dist`);
  expect(code).toBe(LIES["wrong-key"]);
});

for (const transport of ["web-socket", "long-poll"] as const)
  test(`the native provider cuts, writes to and lies on an application's stream over ${transport}`, async () => {
    await using provider = await startProvider();
    const room = await provider.createStream({ name: "room", users: { alice: {} } });
    await using remuda = await connect(room.url, { token: "alice", transport });
    const messages = (await remuda.messages("chat"))[Symbol.asyncIterator]();
    await provider.write("chat", "1");
    expect((await messages.next()).value?.data).toBe(1);
    await provider.play([{ fault: { offline: true } }, { write: { lane: "chat", text: "2" } }, { fault: { offline: false } }]);
    expect((await messages.next()).value?.data).toBe(2);
    await provider.lie("withhold-record");
    await provider.write("chat", "3");
    await expect(messages.next()).rejects.toMatchObject({ code: LIES["withhold-record"] });
  });
