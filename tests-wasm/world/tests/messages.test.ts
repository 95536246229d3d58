/** `remuda.messages()`: one lane as JSON messages. */
import { startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

async function take(messages, count) {
  const found = [];
  for await (const message of messages) if (found.push(message) === count) break;
  return found;
}

function parse(value) {
  if (typeof value !== "number") throw new TypeError("not a number");
  return value;
}

const dataOf = (messages) => messages.map(({ data }) => data);

for (const kind of ["fast", "standard"]) {
  test(`messages of a ${kind} stream have authors and times, pass other records, and page backwards`, async (world) => {
    const team = await startTeam(world, { class: kind, encrypted: true, authors: true });
    const [alice, bob] = await Promise.all([team.join("alice"), team.join("bob")]);
    const startMs = world.now;
    const writer = await alice.messages("chat", { parse });
    const foreign = ["{", '"text"', Uint8Array.of(0x22, 0xff, 0x22), "null"];
    for (const [index, payload] of foreign.entries()) {
      await writer.append(index);
      await alice.append({ lane: "chat", payload });
    }
    const ticket = await writer.append(4, { messageId: "ab".repeat(32) });
    await ticket.durable;

    const skipped = [];
    const all = await take(await bob.messages("chat", { parse, onSkip: (it) => skipped.push(it) }), 5);
    expect(dataOf(all)).toEqual([0, 1, 2, 3, 4]);
    expect(skipped).toMatchObject(foreign.map(() => ({ reason: "invalid", error: expect.any(Error) })));
    expect(all[4]).toMatchObject({ author: "alice", record: { messageId: ticket.messageId, authorship: "verified" } });
    expect(Math.abs(all[4].createdAt.getTime() - startMs)).toBeLessThan(5_000);
    expect(writer.decode(all[4].record)?.data).toBe(4);
    expect(writer.decode(skipped[0].item)).toBeNull();
    expect(dataOf(await take(await bob.messages("chat", { parse, after: all[2].record.item }), 2))).toEqual([3, 4]);

    const latest = await bob.messages("chat", { parse, from: { last: 1 } });
    expect(dataOf(await take(latest, 1))).toEqual([4]);
    const pages = await Promise.all([latest.loadEarlier(3), latest.loadEarlier(3), latest.loadEarlier()]);
    expect(pages.map(dataOf)).toEqual([[1, 2, 3], [0], []]);
  });
}

test("bad arguments are refused, and a waiting iterator can end", async (world) => {
  const remuda = await (await startTeam(world)).join("alice");
  const refused = { code: "client/invalid-argument" };
  await expect(remuda.messages("")).rejects.toMatchObject(refused);
  await expect(remuda.messages("chat", { parse: {} })).rejects.toMatchObject(refused);
  const [any, numbers] = [await remuda.messages("chat"), await remuda.messages("chat", { parse })];
  for (const data of [undefined, 1n, parse]) await expect(any.append(data)).rejects.toMatchObject(refused);
  await expect(numbers.append("1")).rejects.toThrow(/not a number/);
  await expect(any.loadEarlier(0)).rejects.toMatchObject(refused);
  expect(remuda.status.outbox.queued).toBe(0);

  const [returned, closed] = [any[Symbol.asyncIterator](), any[Symbol.asyncIterator]()];
  const waiting = [returned.next(), closed.next()];
  await returned.return();
  expect(await waiting[0]).toMatchObject({ done: true });
  await remuda.close();
  expect(await waiting[1]).toMatchObject({ done: true });
});
