/** Ordered appends with default options. The Rust simulation has the seeded faults. */
import { follow, put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const kind of ["standard", "fast"] as const) {
  test(`pipelined appends outlive a killed provider, once and in order (${kind})`, async (world) => {
    const { admin, provider } = await startTeam(world, { class: kind, encrypted: true });
    const client = await admin.connect();
    const reader = follow(client, "chat", { from: "start" });
    await put(client, "first");

    const killed = new Promise<void>((resolve) =>
      client.addEventListener("status", () => {
        if (client.status.outbox.sent > 10) resolve();
      }),
    ).then(() => provider.kill());
    const texts = Array.from({ length: process.env.REMUDA_FULL ? 300 : 100 }, (_, index) => `record ${index}`);
    const written = Promise.all(texts.map((text) => put(client, text)));
    await killed;
    await world.sleep(1_000);
    provider.start();
    await written;

    await put(client, "last");
    await world.eventually(() => expect(reader.texts).toEqual(["first", ...texts, "last"]));
  });
}
