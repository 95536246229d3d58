/** A team shares files or runs a queue, and its owner recovers the stream. Its provider lies in the middle of that. */
import { recoverStream } from "remuda/admin";
import { getFileBlob, listFiles, putFile } from "remuda/files";
import { expect } from "../support/programs.js";
import type { Lie } from "./liar.js";
import { SECRET, type Team } from "./team.js";

const JOBS = { lane: "jobs", group: "workers" };

/** What a story does before the lie, under it, and in the successor. */
interface Steps {
  before(alice): Promise<unknown>;
  during(carol): Promise<unknown>;
  after(erin): Promise<unknown>;
}

async function recoveryStory(team: Team, { before, during, after }: Steps) {
  const [alice, bob] = await Promise.all([team.join("alice"), team.join("bob")]);
  await team.write(bob, "bob", "first");
  await before(alice);
  await Promise.all([alice.close(), bob.close()]);

  team.liar.begin();
  const carol = await team.attempt(team.join("carol", team.signal));
  if (carol) await during(carol);
  const old = team.served;
  const recover = async (signal?: AbortSignal) => {
    if (team.served !== old) return;
    const recovery = recoverStream({ ...team.owner, name: "team", remove: ["bob"], confirm: () => true, signal });
    recovery.then(({ records }) => `${records} records`, String).then((note) => team.notes.push(note));
    team.served = (await recovery).stream;
  };
  const first = recover(team.signal);
  await team.attempt(first);
  // A second recovery after a finished one would copy the successor.
  await team.repent(() => first.catch(() => recover()));
  await team.conclude(after);
}

export async function filesStory(team: Team, lie: Lie | null) {
  const [stored, wrong] = [new Map(), []];
  const put = async (client, text: string) => stored.set(await putFile(client, text, { lane: "chat" }), text);
  const get = async (client, [reference, text]) => {
    const read = await (await getFileBlob(client, reference, { cache: false })).text();
    if (read !== text) wrong.push(read);
  };
  const list = async (client) => {
    for await (const { hash } of listFiles(client)) expect(hash).toHaveLength(64);
  };
  await recoveryStory(team, {
    before: async (alice) => [
      await put(alice, `${SECRET} one`),
      await put(alice, `${SECRET} two`),
      await team.edit(await team.openPage(alice), "before"),
    ],
    during: (carol) =>
      Promise.all(
        [...[...stored].map((it) => get(carol, it)), list(carol), put(carol, `${SECRET} three`)].map(team.attempt),
      ),
    async after(erin) {
      for (const file of stored) {
        const read = get(erin, file);
        await (lie?.mayOmit ? read.catch(({ code }) => expect(code).toBe("client/file-not-found")) : read);
      }
    },
  });
  expect(wrong, "a file is read whole or not at all").toEqual([]);
}

export async function queueStory(team: Team, lie: Lie | null) {
  team.rights = { role: "admin" };
  const jobs = ["done", "dead", "early", "late", "waiting"].map((job) => `${SECRET} ${job}`);
  /** The jobs that a worker has decided, and those whose decision the provider has confirmed. */
  const [decided, finished, ran] = [new Set<string>(), new Set<string>(), []];
  const work = async (client, isLast: (job: string) => boolean, signal?: AbortSignal) => {
    for await (const delivery of client.group({ ...JOBS, signal })) {
      const job = team.check(delivery.record);
      ran.push({ job, isRepeat: finished.has(job) });
      decided.add(job);
      await (job.endsWith("dead") ? delivery.reject("no such user") : delivery.ack());
      finished.add(job);
      if (isLast(job)) return;
    }
  };
  const letters = [];
  const firstDeadLetter = async (client, signal?: AbortSignal) => {
    for await (const { record } of client.deadLetters({ ...JOBS, signal })) return letters.push(team.check(record));
  };
  await recoveryStory(team, {
    async before(alice) {
      await alice.createGroup(JOBS);
      for (const job of jobs) await team.write(alice, "alice", job.slice(SECRET.length + 1), "jobs");
      await work(alice, (job) => job === jobs[1]);
    },
    during: (carol) =>
      Promise.all(
        [
          work(carol, (job) => job === jobs[3], team.signal),
          firstDeadLetter(carol, team.signal),
          carol.readGroup(JOBS),
          carol.createGroup({ lane: "jobs", group: "others" }),
        ].map(team.attempt),
      ),
    async after(erin) {
      if (lie?.mayOmit) return;
      ran.length = 0;
      const owed = jobs.filter((job) => !decided.has(job));
      await team.write(erin, "erin", "final", "jobs");
      await work(erin, (job) => job.endsWith("final"));
      expect(
        ran.map(({ job }) => job),
        "each unfinished job runs",
      ).toEqual(expect.arrayContaining(owed));
      expect(
        ran.filter(({ isRepeat }) => isRepeat),
        "no finished job runs again",
      ).toEqual([]);
      await firstDeadLetter(erin);
    },
  });
  expect(
    letters.filter((job) => job !== jobs[1]),
    "only a rejected job is a dead letter",
  ).toEqual([]);
  if (!lie) expect(letters).toHaveLength(2);
}
