/** Windows, grouped commits and packed pages must not change what an application sees. */
import { expect, STANDARD, test } from "../support/app.js";

const RATE_LIMITED = 3913;

for (const [verification, flags] of Object.entries({ "scoped-proofs": [], receipts: STANDARD })) {
  test(`unordered appends outlive a reload and refusals, and arrive once (${verification})`, async ({ site }) => {
    const provider = await site.stream("--encrypted", ...flags);
    const [writer, reader] = [await site.tab(), await site.tab()];
    const open = async (name) => {
      window.a = await app.open({ name, dataKeys: [{ generation: 0n, key: new Uint8Array(32).fill(7) }] });
    };
    await reader.evaluate(open, "reader");
    await reader.evaluate(async (verification) => {
      window.seen = await a.follow([0, 1], { verification }).live();
    }, verification);
    const records = Array.from({ length: 120 }, (_, index) => ({
      payload: "é".repeat(7 * index),
      messageId: index.toString(16).padStart(64, "0").replace("00", "fe"),
      expiresAtMs: 2n ** 63n + BigInt(index),
    }));
    site.proxy.page = { status: 503 };
    await writer.evaluate(open, "writer");
    const refusal = await writer.evaluate(async (records) => {
      await Promise.all(records.map((record) => a.client.append({ ...record, lane: a.lane(0), ordered: false })));
      await a.append("last");
      return app.outcome(a.client.append({ lane: a.lane(0), payload: "", ordered: "no" }));
    }, records);
    expect(refusal).toBe("misuse/argument");
    await writer.reload();
    site.proxy.page = null;
    await writer.evaluate(open, "writer");
    await writer.evaluate(() => app.until(() => a.client.status.outbox.queued < 121 && a.client.status.transport));
    await provider.control("refuse", { code: RATE_LIMITED, times: 2 });
    const received = await reader.evaluate(async () => {
      await seen.sees("last");
      return seen.items
        .filter(({ record, lane, sealed }) => record === "application" && lane === a.lane(0) && sealed === null)
        .map(({ payload, messageId, expiresAtMs }) => ({
          payload: new TextDecoder().decode(payload.buffer),
          messageId,
          expiresAtMs,
        }));
    });
    expect(received.pop().payload).toBe("last");
    expect(received.sort((one, other) => one.payload.length - other.payload.length)).toEqual(records);

    // The first item of a page is never packed.
    const [packed, plain] = await reader.evaluate(async (verification) => {
      const subscription = a.subscribe([0, 1], { verification });
      const page = (await subscription.read(0, 1 << 20)).slice(0, 20);
      return [page, await Promise.all(page.map(async ({ item }) => (await subscription.read(item - 1n, 1))[0]))];
    }, verification);
    expect(packed).toEqual(plain);
  });
}
