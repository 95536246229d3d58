/** The kit's controls act on an application's own streams, or fail the test. */
import { expect, onTestFinished, test } from "vitest";
import { accessHandler, createStream, generateOwnerKeys, streamSet } from "../dist/admin-node.js";
import type { Remuda } from "../dist/node.js";
import { connect } from "../dist/node.js";
import type { ProviderProcess } from "../dist/testing/node.js";
import { attachProvider, LIES, startProvider } from "../dist/testing/node.js";

/** A server with a default stream for each tenant. A user's token is the tenant's name. */
async function startApp() {
  const provider = await startProvider();
  const streams = streamSet(provider.owner);
  const tenantOf = (request: Request): string => String(request.headers.get("authorization")).slice("Bearer ".length);
  const url = await provider.serveAccess(
    accessHandler({ authorize: () => ({ user: "alice" }), stream: (request) => streams.get(tenantOf(request)) }),
  );
  const clients: Remuda[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(clients.splice(0).map((client) => client.close({ discard: true })));
    await provider.close();
  };
  onTestFinished(close);
  async function open(token: string) {
    const remuda = await connect(url, { token });
    clients.push(remuda);
    const messages = (await remuda.messages("chat"))[Symbol.asyncIterator]();
    return { remuda, next: async () => (await messages.next()).value };
  }
  return { provider, streams, open, close };
}

test("a script writes to every tenant while its clients are offline", async () => {
  const { provider, open } = await startApp();
  const readers = [await open("acme"), await open("globex")];
  await provider.play([
    { fault: { offline: true } },
    { write: { lane: "chat", text: '"meanwhile"', times: 2 } },
    { fault: { offline: false } },
  ]);
  for (const { next } of [...readers, ...readers])
    expect(await next()).toMatchObject({ data: "meanwhile", record: { authorship: "owner" } });
});

test.each(["withhold-record", "inject-record"] as const)("%s is caught on a later tenant", async (lie) => {
  const { provider, open } = await startApp();
  await provider.lie(lie);
  const { next } = await open("acme");
  const caught = expect(next()).rejects.toMatchObject({ code: LIES[lie] });
  await provider.write("chat", "1");
  await caught;
});

test("a write to a suspended stream throws", async () => {
  const { provider, streams } = await startApp();
  await streams.get("acme");
  await provider.chain("suspend");
  await expect(provider.write("chat", "1")).rejects.toMatchObject({ code: "provider/stream-suspended" });
});

test("an attached provider lies on the application's stream, and cannot write to it", async () => {
  const { provider, open } = await startApp();
  const { remuda, next } = await open("acme");
  const attached = await attachProvider(provider.owner.node);
  await expect(attached.write("chat", "1")).rejects.toThrow("stream.connect()");
  await attached.lie("wrong-key");
  await remuda.append({ lane: "chat", payload: "1" });
  await expect(next()).rejects.toMatchObject({ code: LIES["wrong-key"] });
});

test("an operation that needs the owner's keys names the owner's call", async () => {
  const { provider, streams } = await startApp();
  await streams.get("acme");
  await expect(provider.chain("rotate-admin")).rejects.toThrow("rotateAdminKey");
});

test("a write to a stream of other keys throws", async () => {
  const { provider } = await startApp();
  await createStream({ ...provider.owner, keys: generateOwnerKeys(), name: "other" });
  await expect(provider.write("chat", "1")).rejects.toThrow("stream.connect()");
});

test("a write to a stream of another state throws", async () => {
  const { provider } = await startApp();
  await createStream({ ...provider.owner, state: `${provider.owner.state}-other`, name: "other" });
  await expect(provider.write("chat", "1")).rejects.toMatchObject({ code: "admin/state-stale" });
});

test.each<[string, (provider: ProviderProcess) => Promise<void>]>([
  ["`write` found no open stream", (provider) => provider.write("chat", "1")],
  ['`chain("suspend")` found no open stream', (provider) => provider.chain("suspend")],
  ["`prune` found no open stream", (provider) => provider.prune()],
  ["The fault `cut` reached no client", (provider) => provider.fault({ cut: true })],
  ["The fault `delayMs` reached no client", (provider) => provider.play([{ fault: { delayMs: 1 }, restart: true }])],
  ['never told the lie "forge-lease". It needs a standard stream', (provider) => provider.lie("forge-lease")],
])("close throws: %s", async (message, control) => {
  const { provider, streams, close } = await startApp();
  await control(provider);
  await streams.get("acme");
  await expect(close()).rejects.toThrow(message);
});

test("a fault fails a test whose application uses another provider", async () => {
  const provider = await startProvider();
  await provider.fault({ offline: true });
  await expect(provider.close()).rejects.toThrow("The fault `offline` reached no client");
});
