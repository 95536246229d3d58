/** Users, rights and several streams on the test provider, with no native program. */
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import type { Remuda } from "../dist/node.js";
import { connect } from "../dist/node.js";
import { startProvider } from "../dist/testing/node.js";

vi.stubEnv("REMUDA_DEV_PROVIDER", "").stubEnv("PATH", "");
const provider = await startProvider();
afterAll(() => provider.close());

async function open(url: string, token: string): Promise<Remuda> {
  const remuda = await connect(url, { token });
  onTestFinished(() => remuda.close({ discard: true }));
  return remuda;
}
const put = async (remuda: Remuda, payload: string) => (await remuda.append({ lane: "chat", payload })).durable;

async function firstText(remuda: Remuda): Promise<string | undefined> {
  for await (const item of remuda.subscribe({ lanes: ["chat"], from: "start" }))
    if (item.record === "application") return new TextDecoder().decode(item.payload);
}

test("each stream has its own users, rights and records, across a restart", async () => {
  const reader = { verbs: ["CONSUME", "REPLAY"] } as const;
  const lobby = await provider.createStream({ name: "lobby", class: "standard", users: { alice: {}, bob: reader } });
  const room = await provider.createStream({ name: "room", encrypted: true, users: { alice: {} } });
  await put(await open(lobby.url, "alice"), "public");
  await put(await open(room.url, "alice"), "private");
  await provider.restart();

  const bob = await open(lobby.url, "bob");
  expect(await firstText(bob)).toBe("public");
  await expect(put(bob, "refused")).rejects.toMatchObject({ code: "provider/verb-denied" });
  for (const token of ["bob", "constructor"])
    await expect(open(room.url, token)).rejects.toMatchObject({ code: "client/access-denied" });

  room.users.set("bob", reader);
  expect(await firstText(await open(room.url, "bob"))).toBe("private");
  await room.admin.removeMember("bob");
  await expect(open(room.url, "bob")).rejects.toThrow(/You were removed/);
});

test("only pages on this machine may read an access route's answer", async () => {
  const url = await provider.serveAccess(() => Response.json({}));
  const allowed = async (origin: string) =>
    (await fetch(url, { method: "OPTIONS", headers: { origin } })).headers.get("access-control-allow-origin");
  expect([await allowed("http://localhost:5173"), await allowed("https://example.com")]).toEqual([
    "http://localhost:5173",
    null,
  ]);
});

test("a list of users is refused", async () => {
  await expect(provider.createStream({ name: "list", users: ["alice"] as never })).rejects.toThrow(/`users` must be/);
});

test.each([
  [{ offline: true }, "`script[1]` must be an object with the fields afterMs, fault"],
  [{ fault: "offline" }, "`script[1].fault` must be an object"],
  [{ fault: { ofline: true } }, "not ofline"],
  [{ afterMs: "soon" }, "`script[1].afterMs` must be a number"],
  [{ write: { lane: "chat" } }, "must be { lane, text }"],
  ["restart", "not restart"],
])("the step %j is refused before the script starts", async (step, message) => {
  await expect(provider.play([{ afterMs: 3_600_000 }, step as never])).rejects.toThrow(message);
});

test("a fault that no client meets only warns in a test of the built-in stream", async () => {
  const warn = vi.spyOn(console, "warn").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const own = await startProvider();
  await own.fault({ delayMs: 1 });
  await own.member();
  await own.close();
  expect(warn.mock.calls).toEqual([[expect.stringContaining("The fault `delayMs` reached no client")]]);
});
