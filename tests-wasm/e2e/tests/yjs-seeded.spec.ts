/** 1,000 random operations of a changing team on two documents of an encrypted stream. `REMUDA_SEED` picks the run. */
import { FULL } from "../../support/machine.mjs";
import { randomness } from "../support/random.js";
import { type Teammate, test } from "../support/team.js";
import { expect } from "../support/test.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
const ROOMS = ["first", "second"];
const MIX = { type: 900, paste: 10, destroy: 36, offline: 20, retention: 16, reload: 10, crash: 4, join: 2, remove: 2 };

/** `marks` became durable at `atMs`, or were in a document that said `synced` in a connection begun at `atMs`. */
interface Observation {
  kind: "durable" | "synced";
  room: string;
  atMs: number;
  marks: string[];
}
declare function observe(observation: Observation): void;

function openInPage(room: string): Promise<void> {
  team.provider?.destroy();
  const provider = team.open(room);
  let atMs = Date.now();
  let isFirst = true;
  provider.on("status", ({ status }) => {
    // The first connection asks for the document before it is `connected`. Later ones ask afterwards.
    if (!isFirst || status !== "connected") atMs = Date.now();
    isFirst &&= status === "connecting";
  });
  provider.on("synced", (isSynced) => {
    if (isSynced) observe({ kind: "synced", room, atMs, marks: [...provider.doc.getMap("marks").keys()] });
  });
  return provider.whenLoaded;
}

/** Each edit changes the text and sets a mark that is never deleted. */
function editInPage({ mark, where, bytes }: { mark: string; where: number; bytes: number }): string {
  const { provider, text } = team;
  const [room, at] = [provider.roomname, Math.floor(where * text.length)];
  if (at % 5 === 4) text.delete(at, 1);
  else text.insert(at, mark);
  provider.doc.getMap("marks").set(mark, new Uint8Array(bytes));
  provider.whenDurable().then(
    () => observe({ kind: "durable", room, atMs: Date.now(), marks: [mark] }),
    (error) => error.code === "client/closed" || Promise.reject(error),
  );
  return room;
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + 10; seed++) {
  test(`seed ${seed}: no edit is lost, and no incomplete document is synced`, async ({ startTeam }) => {
    test.skip(!FULL, "runs with --full");
    test.setTimeout(300_000);
    const { join, expire, crash, provider } = await startTeam("--encrypted");
    const random = randomness(seed);
    const pick = <T>(list: T[]): T => list[Math.floor(random() * list.length)] as T;
    const observations: Observation[] = [];
    const written: { room: string; mark: string }[] = [];
    const owner = await join();
    const ownerKey = await owner.run(() => team.memberKey());
    const members = new Map<Teammate, string>();
    let generation = 0;

    const publishKeys = async (keys: string[]): Promise<void> => {
      await owner.offline(false);
      await owner.run(([generation, keys]) => team.publishKeys(generation, keys), [generation, keys] as const);
    };
    const edit = async (member: Teammate, bytes: number): Promise<void> => {
      const mark = `${written.length}`;
      written.push({ mark, room: await member.run(editInPage, { mark, where: random(), bytes }) });
    };
    const drain = async (member: Teammate): Promise<void> => {
      await member.offline(false);
      for (const room of ROOMS) {
        await member.run(openInPage, room);
        await member.run(() => team.provider.whenDurable());
      }
    };
    const operations = {
      type: (member: Teammate) => edit(member, 0),
      paste: (member: Teammate) => edit(member, 70_000 + Math.floor(random() * 200_000)),
      destroy: (member: Teammate) => member.run(openInPage, pick(ROOMS)),
      offline: (member: Teammate) => member.offline(!member.line.isCut),
      retention: expire,
      crash,
      async reload(member: Teammate) {
        await member.run(() => team.provider.whenStored());
        await member.page.reload();
        await member.run(openInPage, pick(ROOMS));
      },
      async join() {
        const member = await join();
        const key = await member.run(() => team.memberKey());
        members.set(member, key);
        await member.page.exposeFunction("observe", (seen: Observation) => void observations.push(seen));
        await publishKeys([key]);
        await member.run(openInPage, pick(ROOMS));
      },
      async remove() {
        // The first member stays: somebody must hold the earlier keys.
        const member = pick([...members.keys()].slice(1));
        await drain(member);
        members.delete(member);
        await member.page.close();
        generation += 1;
        await publishKeys([ownerKey, ...members.values()]);
        await provider.control("chain", { operation: "activate-generation" });
      },
    };

    await publishKeys([ownerKey]);
    for (let count = 0; count < 3; count++) await operations.join();
    const left = Object.entries(MIX).flatMap(([name, count]) => Array<string>(count).fill(name));
    expect(left).toHaveLength(1_000);
    while (left.length > 0) {
      const [name] = left.splice(Math.floor(random() * left.length), 1);
      await operations[name as keyof typeof MIX](pick([...members.keys()]));
    }

    await Promise.all([...members.keys()].map(drain));
    const read = async (member: Teammate, room: string): Promise<string> => {
      await member.run(openInPage, room);
      await expect
        .poll(() => member.run(() => team.provider.synced || `${team.provider.historyError}`), { timeout: 120_000 })
        .toBe(true);
      const marks = await member.run(() => [...team.provider.doc.getMap("marks").keys()]);
      expect(new Set(marks)).toEqual(new Set(written.filter((edit) => edit.room === room).map(({ mark }) => mark)));
      return member.run(() => team.text.toJSON());
    };
    const texts: string[][] = [];
    for (const room of ROOMS) {
      texts.push(await Promise.all([...members.keys()].map((member) => read(member, room))));
      await pick([...members.keys()]).run(() => team.provider.whenArchived());
    }
    for (const { page } of members.keys()) await page.close();
    members.clear();
    await expire();
    await operations.join();
    for (const [index, room] of ROOMS.entries())
      expect(new Set(texts[index]), "a newcomer alone").toEqual(new Set([await read(pick([...members.keys()]), room)]));

    const [durable, synced] = ["durable", "synced"].map((kind) => observations.filter((seen) => seen.kind === kind));
    expect(Math.min(durable.length, synced.length)).toBeGreaterThan(5);
    for (const { room, atMs, marks } of synced) {
      const due = durable.filter((seen) => seen.room === room && seen.atMs < atMs).flatMap((seen) => seen.marks);
      expect(
        due.filter((mark) => !marks.includes(mark)),
        "missing from a synced document",
      ).toEqual([]);
    }
  });
}
