/** How many messages cross from the worker, and what a page sees of them. */
import { openDocument, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";
import { messagesFrom } from "../support/workers.js";

for (const kind of ["standard", "fast"] as const)
  test(`100 outstanding appends in Node take at most 0.2 messages each, and keep their events (${kind})`, async (world) => {
    const team = await startTeam(world, { class: kind, encrypted: true });
    // The link is steady, as in the benchmark. An answer that arrives alone takes a message of its own.
    team.node.link.latencyMs = [5, 5];
    const threads = team.node.realm.scope.require("node:worker_threads");
    let messages = 0;
    threads.MessageChannel = class extends threads.MessageChannel {
      constructor() {
        super();
        this.port1.on("message", () => messages++);
      }
    };
    const client = await team.join("writer");
    await put(client, "first");
    const states = new Map<bigint, string[]>();
    client.addEventListener("append", ({ detail: { entry, state } }) =>
      states.set(entry, [...(states.get(entry) ?? []), state]),
    );
    messages = 0;
    const write = async (): Promise<void> => {
      for (let left = 5; left > 0; left--) await (await client.append({ lane: "chat", payload: "text" })).provisional;
    };
    await Promise.all(Array.from({ length: 100 }, write));
    await put(client, "last");
    expect(messages).toBeGreaterThan(0);
    expect(messages / states.size).toBeLessThanOrEqual(0.2);
    for (const own of states.values()) expect(`${own}`).toMatch(/^queued,sent,(provisional,)?durable$/);
    expect([states.size, client.status.outbox]).toMatchObject([501, { queued: 0, sent: 0, provisional: 0 }]);
  });

test("a keystroke takes two messages at a reader, who still gets every public event", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const written = team.open(await team.join("author"), "page", { presence: false });
  await written.type("a").whenDurable();
  const tab = team.device("reader").open();
  const client = await tab.imports.remuda.connect("/access");
  const shown = openDocument(tab.imports, client, "page", { presence: false });
  await shown.whenProven();
  const events: string[] = [];
  for (const type of ["signed", "batch", "status"] as const) client.addEventListener(type, () => events.push(type));
  await world.sleep(60_000);
  const messages = messagesFrom(tab);
  events.length = 0;
  for (const letter of "bcdef") {
    await written.type(letter).whenDurable();
    await world.sleep(100);
    expect([messages.splice(0).length, events.splice(0)]).toEqual([2, ["signed", "batch", "status"]]);
  }
  expect(shown.durableDoc.getText().toJSON()).toBe("abcdef");
});
