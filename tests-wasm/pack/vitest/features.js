// The tests that an application would write. Each environment runs them with its own provider.
import { connect } from "remuda";
import { getFileBlob, putFile } from "remuda/files";
import { presence } from "remuda/presence";
import { RemudaProvider } from "remuda/yjs";
import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";

const next = async (messages) => (await messages[Symbol.asyncIterator]().next()).value.data;

/** `start` gives a provider, and `target` the first argument of `connect` for one more client. */
export function testFeatures(start, target, encrypted) {
  async function setUp(options) {
    const provider = await start(options);
    const clients = [await connect(await target(provider)), await connect(await target(provider))];
    onTestFinished(() => Promise.all(clients.map((client) => client.close())).then(() => provider.close()));
    return [provider, ...clients];
  }

  test("a message that the test writes reaches a page", async () => {
    const [provider, alice] = await setUp();
    await provider.write("chat", '"hello"');
    expect(await next(await alice.messages("chat"))).toBe("hello");
  });

  test("bytes of the page's own realm are appended, and its signal aborts", async () => {
    const [, alice, bob] = await setUp({ encrypted });
    for (const payload of [new TextEncoder().encode("1"), new TextEncoder().encode("2").buffer, Uint8Array.of(51)])
      await (await alice.append({ lane: "chat", payload })).durable;
    const stop = new AbortController();
    const seen = [];
    const read = async () => {
      for await (const { data, record } of await bob.messages("chat", { signal: stop.signal })) {
        expect(ArrayBuffer.isView(record.payload)).toBe(true);
        if (seen.push(data) === 3) stop.abort(new Error("enough"));
      }
    };
    await expect(read()).rejects.toThrow("enough");
    expect(seen).toEqual([1, 2, 3]);
  });

  test("two pages share a document and see each other", async () => {
    const [, alice, bob] = await setUp({ encrypted });
    const [ours, theirs] = [alice, bob].map((client) => new RemudaProvider(client, "page", new Y.Doc()));
    await ours.whenLoaded;
    ours.doc.getText().insert(0, "Hello");
    ours.awareness.setLocalStateField("name", "Alice");
    await ours.whenDurable();
    await expect.poll(() => theirs.doc.getText().toString()).toBe("Hello");
    await expect.poll(() => theirs.awareness.getStates().get(ours.doc.clientID)).toEqual({ name: "Alice" });
    await ours.whenArchived();
    await Promise.all([ours.destroy(), theirs.destroy()]);
  });

  test("presence and a file arrive", async () => {
    const [, alice, bob] = await setUp({ encrypted });
    const file = await putFile(alice, new File(["minutes"], "minutes.txt"), { lane: "chat" });
    expect(await (await getFileBlob(bob, file)).text()).toBe("minutes");
    const rooms = [alice, bob].map((client, state) => presence(client, { lane: "chat", state }));
    await expect.poll(() => rooms[1].peers.map(({ state }) => state)).toContain(0);
    await Promise.all(rooms.map((room) => room.leave()));
  });

  test("a lie is caught", async () => {
    const [provider, alice] = await setUp();
    await provider.lie("wrong-key");
    await provider.write("chat", "1");
    await expect(next(await alice.messages("chat"))).rejects.toMatchObject({ code: "verify/signature" });
  });

  test("a lie that is never told fails the test", async () => {
    const provider = await start();
    await provider.lie("relabel-lane");
    await provider.restart();
    await expect(async () => provider.close()).rejects.toThrow(/never told the lie "relabel-lane"/);
  });
}
