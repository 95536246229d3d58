/**
 * The soak test of a shared device. Two people take turns on one profile on disk, with and without signing out, while the
 * access endpoint is slow or down. Nothing may be read or written as the other. `REMUDA_SEED` sets the first seed.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "@playwright/test";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { ON_DISK } from "../support/disk.js";
import { startHosted } from "../support/hosted.js";
import { expect, test } from "../support/programs.js";
import { randomness } from "../support/random.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
/** The generator of histories varies the logic. One seed for each mode checks a profile on disk. */
const TURNS = 4;
const PEOPLE = ["ann", "bob"];
/** With a cookie and the default options, the stored copy shows while the endpoint is down. */
const MODES = ["cookie", "token", "hidden cookie"];

test.use(ON_DISK);

/** Opens the shared document and everybody's private one, and notes whether the other's ever shows. */
function start({ person, people, options }) {
  const connecting = team.connect("/access", options);
  window.outcome = "pending";
  connecting.then(
    () => (outcome = "open"),
    ({ code }) => (outcome = code),
  );
  window.hasSeenOther = false;
  window.rooms = Object.fromEntries(
    ["shared", ...people].map((room) => [room, new team.RemudaProvider(connecting, room, new team.Y.Doc())]),
  );
  for (const other of people.filter((other) => other !== person))
    rooms[other].doc.on("update", () => (hasSeenOther ||= rooms[other].doc.getMap().size > 0));
}

/** Writes a key that starts with the person's name. Returns false if the client has ended or has not opened. */
async function write({ person, key, isAwaited }) {
  if (outcome !== "open") return false;
  try {
    for (const room of ["shared", person]) {
      await rooms[room].whenLoaded;
      rooms[room].doc.getMap().set(key, true);
    }
    const ticket = await rooms.shared.remuda.append({ lane: "chat", payload: key });
    await rooms.shared.whenStored();
    if (isAwaited) await Promise.all([ticket.durable, rooms.shared.whenDurable(), rooms[person].whenDurable()]);
    return true;
  } catch (thrown) {
    if (isAwaited || !/signed-out|user-changed|closed/.test(thrown.code)) throw thrown;
    return false;
  }
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + MODES.length; seed++) {
  const mode = MODES[(seed - 1) % MODES.length];
  test(`soak of a shared device with a ${mode}, seed ${seed}.`, async ({ context, programs }) => {
    const random = randomness(seed);
    const pick = (choices) => choices[Math.floor(random() * choices.length)];
    const team = await startHosted(programs, { encrypted: true, authors: true });
    for (const person of PEOPLE) team.rights[person] = { documents: ["shared", person], lanes: ["chat"] };
    const durable: string[] = [];
    let [count, release] = [0, () => {}];
    const heal = () => {
      release();
      [team.delay, team.portal] = [null, 0];
    };
    const outcome = (page: Page) => page.evaluate(() => outcome);

    for (let turn = 0; turn < TURNS; turn++) {
      const person = PEOPLE[turn % PEOPLE.length];
      const options = { token: { token: person }, "hidden cookie": { unconfirmed: "hide" } }[mode] ?? {};
      if (mode !== "token") await context.addCookies([{ name: "user", value: person, url: team.url }]);
      const trouble = turn === 0 ? "none" : pick(["down", "slow", "down", "none"]);
      const page = await context.newPage();
      const open = async () => {
        await page.goto(`${team.url}/team.html`);
        await page.evaluate(start, { person, people: PEOPLE, options });
      };
      const type = async (isAwaited: boolean) => {
        const key = `${person} ${count++}`;
        const isWritten = await page.evaluate(write, { person, key, isAwaited });
        if (isAwaited) expect(isWritten).toBe(true);
        if (isAwaited) durable.push(key);
      };
      const checkView = async () =>
        expect(await page.evaluate(() => hasSeenOther), `${person} saw the other's document`).toBe(false);

      if (trouble === "down") team.portal = 503;
      if (trouble === "slow") team.delay = new Promise<void>((resolve) => (release = resolve));
      await open();
      // A slow endpoint outlasts the time after which a client may use its cached answer.
      if (trouble === "slow") await sleep(3_500);
      else await expect.poll(() => outcome(page)).not.toBe("pending");
      await type(false);
      if (mode !== "cookie" || trouble !== "down") await checkView();
      // The endpoint recovers while the page is open, or after it has closed.
      if (pick([true, false])) {
        heal();
        await sleep(pick([0, 200, 1_000]));
      }
      await page.goto("about:blank");
      heal();

      await open();
      await expect.poll(() => outcome(page)).toBe("open");
      await type(true);
      await checkView();
      if (turn > 0 && pick([false, true])) {
        await type(false);
        await page.evaluate(() => team.signOut());
        await expect.poll(() => page.evaluate(() => rooms.shared.doc.getMap().size)).toBe(0);
      }
      await page.close();
    }

    // Each person's client sends whatever is still stored under their name.
    for (const person of PEOPLE) {
      const page = await context.newPage();
      await page.goto(`${team.url}/team.html`);
      await page.evaluate(start, { person, people: PEOPLE, options: { token: person } });
      await expect.poll(() => outcome(page)).toBe("open");
      await page.evaluate(write, { person, key: `${person} last`, isAwaited: true });
      durable.push(`${person} last`);
      await page.close();
    }
    const auditor = await team.join("auditor");
    const written: [key: string, author: string | undefined][] = [];
    for await (const item of auditor.subscribe({ lanes: ["chat"], from: "start" })) {
      if (item.record === "application") written.push([new TextDecoder().decode(item.payload), item.author]);
      if (written.at(-1)?.[0] === durable.at(-1)) break;
    }
    const shared = new RemudaProvider(auditor, "shared", new Y.Doc());
    programs.cleanups.push(() => shared.doc.destroy());
    await shared.whenSynced;
    const keys = shared.doc.getMap()._map;
    for (const found of [written.map(([key]) => key), [...keys.keys()]])
      expect(found).toEqual(expect.arrayContaining(durable));
    for (const [key, { id }] of keys) written.push([key, shared.authorOf(id)?.user]);
    expect(written.filter(([key, author]) => author && !key.startsWith(author))).toEqual([]);
    expect(written.filter(([key, author]) => !author && durable.includes(key))).toEqual([]);
  });
}
