/** Windows, grouped commits and packed pages must not change what an application sees. */
import { demo, outcome, STANDARD, startDemo } from "../support/demo-user.js";
import { captivePortal } from "../support/middleboxes.js";
import { expect, test } from "../support/test.js";

const RATE_LIMITED = 3913;

for (const [verification, flags] of Object.entries({ "scoped-proofs": [], receipts: STANDARD })) {
  test(`unordered appends outlive a reload and refusals, and arrive once (${verification})`, async (world) => {
    const [{ provider, open }, device] = [startDemo(world, "--encrypted", ...flags), world.device()];
    const join = (tab, name) => open(tab, { name, dataKeys: [{ generation: 0n, key: new Uint8Array(32).fill(7) }] });
    const reader = await join(device.open(), "reader");
    const seen = await reader.follow([0, 1]).live();
    const records = Array.from({ length: 120 }, (_, index) => ({
      payload: "é".repeat(7 * index),
      messageId: index.toString(16).padStart(64, "0").replace("00", "fe"),
      expiresAtMs: 2n ** 63n + BigInt(index),
    }));
    const [portal, tab, lane] = [captivePortal(world, provider.url, 503), device.open(), reader.lane(0)];
    const offline = await join(tab, "writer");
    await Promise.all(records.map((record) => offline.client.append({ ...record, lane, ordered: false })));
    await offline.append("last");
    expect(await outcome(offline.client.append({ lane, payload: "", ordered: "no" }))).toBe("misuse/argument");
    const reloaded = await tab.reload();
    portal.remove();
    const { client, failures } = await join(reloaded, "writer");
    await new Promise((resolve) =>
      client.addEventListener("status", ({ detail }) => detail.outbox.queued < 121 && detail.transport && resolve()),
    );
    await demo(provider, "control/refuse", { code: RATE_LIMITED, times: 2 });
    await seen.sees("last");
    expect(failures).toContain("provider/rate-limited");
    const received = seen.items
      .filter((item) => item.record === "application" && item.lane === lane && item.sealed === null)
      .map(({ payload, messageId, expiresAtMs }) => ({
        payload: new TextDecoder().decode(payload.buffer),
        messageId,
        expiresAtMs,
      }));
    expect(received.pop().payload).toBe("last");
    expect(received.sort((one, other) => one.payload.length - other.payload.length)).toEqual(records);

    // The first item of a page is never packed.
    const subscription = reader.subscribe([0, 1]);
    const packed = (await subscription.read(0, 1 << 20)).slice(0, 20);
    expect(packed).toEqual(
      await Promise.all(packed.map(async ({ item }) => (await subscription.read(item - 1n, 1))[0])),
    );
  });
}
