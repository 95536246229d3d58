/** Random operations of a changing team on two documents of an encrypted stream. */
import { type Member, startDemoTeam } from "../support/demo-members.js";
import type { Page } from "../support/team.js";
import { expect, test } from "../support/test.js";

const ROOMS = ["first", "second"];
const [RUNS, MIX] = process.env.REMUDA_FULL
  ? [10, { type: 900, paste: 10, destroy: 36, offline: 20, retention: 16, reload: 10, crash: 4, join: 2, remove: 2 }]
  : [1, { type: 125, paste: 2, destroy: 8, offline: 6, retention: 3, reload: 3, crash: 1, join: 1, remove: 1 }];

/** `marks` became durable at `atMs`, or were in a document that said `synced` in a connection begun at `atMs`. */
interface Observation {
  room: string;
  atMs: number;
  marks: string[];
}

const marksOf = ({ doc }: Page): string[] => [...doc.getMap("marks").keys()];

for (let run = 1; run <= RUNS; run++) {
  test(`run ${run}: no edit is lost, and no incomplete document is synced`, async (world) => {
    const { join, expire, control, provider } = startDemoTeam(world, "--encrypted");
    const random = world.random.fork("story");
    const [durable, synced]: Observation[][] = [[], []];
    const written: { room: string; mark: string }[] = [];
    const owner = join();
    const ownerKey = await owner.memberKey();
    const members = new Map<Member, Uint8Array>();
    const anyMember = (): Member => random.pick([...members.keys()]);
    let generation = 0;

    const open = (member: Member, room = random.pick(ROOMS)): Promise<void> => {
      member.page?.destroy();
      const page = member.open(room);
      let [atMs, isFirst] = [world.now, true];
      page.on("status", ({ status }) => {
        // The first connection asks for the document before it is `connected`. Later ones ask afterwards.
        if (!isFirst || status !== "connected") atMs = world.now;
        isFirst &&= status === "connecting";
      });
      page.on("synced", (isSynced) => isSynced && synced.push({ room, atMs, marks: marksOf(page) }));
      return page.whenLoaded;
    };
    const publishKeys = async (keys: Uint8Array[]): Promise<void> => {
      await owner.publishKeys(generation, keys);
      // The provider refuses the next batch unless the owner's client has read this one from the key stream.
      await world.sleep(500);
    };
    /** Each edit changes the text, and sets a mark that is never deleted. */
    const edit = ({ page }: Member, bytes: number): void => {
      const [text, room, mark] = [page.doc.getText(), page.roomname, `${written.length}`];
      const at = Math.floor(random.fraction() * text.length);
      if (at % 5 === 4) text.delete(at, 1);
      else text.insert(at, mark);
      page.doc.getMap("marks").set(mark, new Uint8Array(bytes));
      written.push({ room, mark });
      page.whenDurable().then(
        () => durable.push({ room, atMs: world.now, marks: [mark] }),
        (error) => error.code === "client/closed" || Promise.reject(error),
      );
    };
    const drain = async (member: Member): Promise<void> => {
      member.offline(false);
      for (const room of ROOMS) {
        await open(member, room);
        await member.page.whenDurable();
      }
    };
    const operations = {
      type: (member: Member) => edit(member, 0),
      paste: (member: Member) => edit(member, random.between(70_000, 270_000)),
      destroy: open,
      offline: (member: Member) => member.offline(!member.isOffline),
      retention: expire,
      crash: () => provider.restart(),
      async reload(member: Member) {
        await member.page.whenStored();
        await member.reload();
        await open(member);
      },
      async join() {
        const member = join();
        members.set(member, await member.memberKey());
        await publishKeys([members.get(member)]);
        await open(member);
      },
      async remove() {
        // The first member stays: somebody must hold the earlier keys.
        const member = random.pick([...members.keys()].slice(1));
        await drain(member);
        members.delete(member);
        await member.tab.close();
        generation += 1;
        await publishKeys([ownerKey, ...members.values()]);
        await control("chain", { operation: "activate-generation" });
      },
    };

    await publishKeys([ownerKey]);
    for (let count = 0; count < 3; count++) await operations.join();
    const left = Object.entries(MIX).flatMap(([name, count]) => Array<string>(count).fill(name));
    while (left.length > 0) {
      const [name] = left.splice(random.between(0, left.length - 1), 1);
      await operations[name](anyMember());
      await world.sleep(random.between(1, 60));
    }

    await Promise.all([...members.keys()].map(drain));
    const read = async (member: Member, room: string): Promise<string> => {
      await open(member, room);
      await world.eventually(() => expect(member.page.synced || `${member.page.historyError}`).toBe(true));
      const due = written.filter((it) => it.room === room).map(({ mark }) => mark);
      expect(new Set(marksOf(member.page))).toEqual(new Set(due));
      return member.page.text;
    };
    const texts: string[][] = [];
    for (const room of ROOMS) {
      texts.push(await Promise.all([...members.keys()].map((member) => read(member, room))));
      await anyMember().page.whenArchived();
    }
    for (const { tab } of members.keys()) await tab.close();
    members.clear();
    await expire();
    await operations.join();
    for (const [index, room] of ROOMS.entries())
      expect(new Set(texts[index]), "a newcomer alone").toEqual(new Set([await read(anyMember(), room)]));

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
