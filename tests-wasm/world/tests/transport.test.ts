/** An application chooses the transport. */
import { startDemo } from "../support/demo-user.js";
import { startOwned } from "../support/owner.js";
import { put } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const transport of ["long-poll", "web-socket"]) {
  test(`\`connect(url)\` stays on ${transport}, also after a restart`, async (world) => {
    const team = await startOwned(world, { encrypted: true });
    const alice = await team.join("alice", { transport });
    const used = new Set<string | null>();
    alice.addEventListener("status", ({ detail }) => used.add(detail.transport));
    await put(alice, "before");
    team.provider.kill();
    await world.sleep(30_000);
    team.provider.start();
    await world.sleep(600_000);
    await put(alice, "after");
    expect([...used].filter(Boolean)).toEqual([transport]);
  });
}

test("a transport that is unknown or has no endpoint gives an error", async (world) => {
  const { open } = startDemo(world);
  const tab = world.device().open();
  await expect(open(tab, { transport: "polling" })).rejects.toThrow('`transport` must be "long-poll" or "web-socket"');
  const { client } = await open(tab, { name: "b", schemes: ["ws"], transport: "long-poll" });
  await world.eventually(() => expect(client.ended?.code).toBe("client/no-endpoint"));
});
