/** Ordered appends with default options, through the self-hosted provider. The simulation has the seeded faults. */
import { createStream, generateOwnerKeys } from "remuda/admin";
import { follow, put } from "../support/hosted.js";
import { expect, TOKEN, test } from "../support/programs.js";

for (const kind of ["standard", "fast"] as const) {
  test(`pipelined appends outlive a killed provider, once and in order (${kind})`, async ({ programs }) => {
    const host = await programs.host();
    const owner = { node: host.url, token: TOKEN, keys: generateOwnerKeys(), state: `${programs.folder}/state` };
    const admin = await createStream({ ...owner, name: kind, class: kind, encrypted: true });
    const client = await programs.own(admin.connect());
    const reader = follow(client, "chat", { from: "start" });
    await put(client, "first");

    const killed = new Promise<void>((resolve) =>
      client.addEventListener("status", () => {
        if (client.status.outbox.sent > 10) resolve();
      }),
    ).then(() => host.end());
    const texts = Array.from({ length: 300 }, (_, index) => `record ${index}`);
    const written = Promise.all(texts.map((text) => put(client, text)));
    await killed;
    await host.start();
    await written;

    await put(client, "last");
    await expect.poll(() => reader.texts).toEqual(["first", ...texts, "last"]);
  });
}
