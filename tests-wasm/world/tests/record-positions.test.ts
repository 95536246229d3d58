/** Every record has a position, and every erasure names positions. */
import type { Remuda, Skipped } from "remuda";
import { collect } from "../support/demo-user.js";
import { startOwned } from "../support/owner.js";
import { startPortal } from "../support/portal.js";
import { expect, test } from "../support/test.js";

const FOREVER = { config: { retentionMs: Infinity } };

async function skipsOf(remuda: Remuda, options = {}): Promise<Skipped[]> {
  const skips: Skipped[] = [];
  const onSkip = (skipped: Skipped): void => void skips.push(skipped);
  await collect(await remuda.messages("chat", { through: "now", onSkip, ...options }));
  return skips;
}

/** Resolves to the positions that the tickets give. */
async function write(remuda: Remuda, count: number): Promise<string[]> {
  const chat = await remuda.messages("chat");
  const tickets = await Promise.all(Array.from({ length: count }, (_, number) => chat.append(number)));
  return Promise.all(tickets.map(async ({ durable }) => (await durable).position));
}

const erasedIn = (skips: Skipped[]): string[] =>
  skips.flatMap(({ reason, positions }) => (reason === "erased" ? positions : [])).sort();

for (const kind of ["fast", "standard"] as const) {
  test(`plain and packed records of a ${kind} stream are erased by their positions`, async (world) => {
    const portal = startPortal(world, { class: kind, encrypted: true, authors: true, ...FOREVER });
    const { remuda, pack } = world.device().open().imports;
    const writer = await remuda.connect("/acme", { token: "alice" });
    const plain = await (await writer.append({ lane: "chat", payload: "no JSON" })).durable;
    const packer = new pack.Packer(writer, { lane: "chat" });
    const tickets = await Promise.all(["one", "two", "three"].map((line) => packer.append(line)));
    const packed = await tickets[2].durable;
    const positions = [plain.position, packed.position];
    const listed = [];
    for await (const { record } of writer.outbox()) listed.push(record?.durable && record.position);
    expect(listed).toEqual(positions);
    await writer.close();

    const { stream } = await portal.recover("acme");
    const reader = await portal.join("acme");
    expect(await skipsOf(reader)).toMatchObject(
      positions.map((position) => ({ reason: "invalid", positions: [position], item: { position } })),
    );
    const stored = await (await reader.messages("chat")).subscription.read(0n, 1 << 20);
    expect(stored.flatMap((item) => ("position" in item ? item.position : []))).toEqual(positions);
    expect(await stream.erase(positions)).toMatchObject({ messages: 2, payloads: 4 });
    expect(await stream.erase(positions)).toMatchObject({ messages: 2, payloads: 0 });
    expect(erasedIn(await skipsOf(await portal.join("acme")))).toEqual(positions);
  });

  test(`a bot of a ${kind} stream gets the positions of old erased messages, also after a recovery`, async (world) => {
    const portal = startPortal(world, { class: kind, ...FOREVER });
    const positions = await write(await portal.join("acme"), 60);
    let cursor: string | null = null;
    const run = async (): Promise<string[]> => {
      const skips: Skipped[] = [];
      const onSkip = (skipped: Skipped): void => void skips.push(skipped);
      for await (const message of portal.admin.streamSet(portal.owner).messages({ cursor, onSkip }))
        cursor = message.cursor;
      return erasedIn(skips);
    };
    expect(await run()).toEqual([]);
    const first = [positions[2], positions[58]];
    await (await portal.streams.get("acme")).erase(first);
    await portal.say("acme", "moves the cursor");
    expect(await run()).toEqual(first);
    const { stream } = await portal.recover("acme");
    await stream.erase(positions[7]);
    // The copy's own order names the first two again.
    expect((await run()).filter((position) => !first.includes(position))).toEqual([positions[7]]);
  });

  for (const isPruned of [false, true])
    test(`a reader of a ${kind} stream resumes at an order: ${isPruned ? "pruned" : "stored"}`, async (world) => {
      const team = await startOwned(world, { class: kind, ...FOREVER });
      const reader = await team.join("ada");
      const positions = await write(reader, 60);
      await skipsOf(reader);
      const { subscription } = await reader.messages("chat");
      const { lastItem } = await subscription.boundary();
      if (isPruned) await subscription.prune({ through: lastItem });
      const erased = [positions[0], positions[23], positions[59]];
      await team.admin.erase(erased);
      expect(erasedIn(await skipsOf(reader, { after: lastItem }))).toEqual(erased);
    });
}
