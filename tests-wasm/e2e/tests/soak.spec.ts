/**
 * Seeded schedules of appends, lane-set changes, reloads, latency, proxy faults, retention, lost databases, clock steps, deploys and renewals,
 * through the public API with default options.
 * Two users in three tabs share a fast and a standard stream. `REMUDA_SEED` sets the first seed. A seed fixes the steps, not their timing.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, STANDARD, test } from "../support/app.js";
import { freezeAndResume, loseStorage, removeFiles, setClock } from "../support/device-faults.js";
import { randomness } from "../support/random.js";

const FIRST_SEED = Number(process.env.REMUDA_SEED ?? 1);
/** The generator of histories varies the logic. These few seeds check a real browser's storage, deploys and clock. */
const SEEDS = 2;
const STEPS = 40;
/** Lane 0 is always followed. The last lane is never followed, so its appends must be confirmed without the application's help. */
const LANE_SETS = [[0], [0, 1], [0, 2], [0, 1, 2]];
const LANES = [0, 0, 1, 2, 3];
const UNEXPECTED = /^(verify|decode|protocol|evidence|store)\/|^client\/(trap|unexpected)/;

// The provider serves these pages with `worker-src 'self'`, which forbids the retained script.
test.use({ bypassCSP: true });

async function start({ name, lanes }) {
  window.clients = await Promise.all([0, 1].map((stream) => app.open({ stream, name, isRenewing: true })));
  window.follow = (lanes) =>
    clients.map((it, stream) => it.follow(lanes, stream === 1 ? { verification: "receipts" } : {}));
  window.readers = follow(lanes);
  window.unsettled = 0;
}

async function append([stream, lane, words]) {
  const ticket = await clients[stream].append(words, lane);
  unsettled += 1;
  void app.outcome(ticket.durable).then(() => (unsettled -= 1));
  return ticket.messageId;
}

async function changeLanes(lanes) {
  const ended = await Promise.all(readers.map((it) => it.stop()));
  window.readers = follow(lanes);
  return ended;
}

async function report(stream) {
  const { client, outbox, lane, failures } = clients[stream];
  const ended = await Promise.race([readers[stream].ended, null]);
  const items = readers[stream].items.map(({ kind, sequence, messageId, after, before }) => ({
    kind,
    sequence,
    messageId,
    after,
    before,
  }));
  return {
    entries: await outbox(),
    items,
    ended,
    unsettled,
    failures,
    status: client.status,
    laneIds: [0, 1, 2].map(lane),
  };
}

/** Every violation of the client's guarantees for one stream. */
async function violations(tabs, accepted, stream) {
  const reports = await Promise.all(tabs.map(({ page }) => page.evaluate(report, stream)));
  const durable = reports.flatMap(({ entries }) => entries).filter(({ state }) => state === "durable");
  return reports.flatMap(({ entries, items, ended, unsettled, failures, status, laneIds }, index) => {
    const found = [];
    const own = accepted.filter((it) => it.stream === stream && it.name === tabs[index].name);
    if (own.length !== entries.length) found.push(`${entries.length} outbox entries for ${own.length} appends`);
    for (const { messageId, words } of own) {
      const entry = entries.find((it) => it.messageId === messageId);
      if (entry?.state !== "durable" && !(entry?.state === "failed" && entry.text === words))
        found.push(`"${words}" is ${entry?.state}`);
    }
    // A fast stream owes only the lane that was followed from the start. A standard stream replays every lane.
    const owed = (stream === 0 ? [0] : tabs[index].lanes).map((lane) => laneIds[lane]);
    for (const { messageId, record } of durable.filter(({ lane }) => owed.includes(lane))) {
      const covers = ({ kind, after, before }) =>
        kind === "gap" && (after?.sequence ?? -1n) < record.sequence && record.sequence < before.sequence;
      if (!items.some((item) => item.messageId === messageId || covers(item)))
        found.push(`record ${record.sequence} is missing`);
    }
    const sequences = items.flatMap(({ sequence }) => sequence ?? []);
    if (sequences.some((sequence, at) => sequence <= sequences[at - 1]))
      found.push(`records are out of order: ${sequences}`);
    if (ended) found.push(`the iterator ended: ${ended}`);
    if (unsettled) found.push(`${unsettled} tickets are pending`);
    found.push(...failures.filter((code) => UNEXPECTED.test(code) && code !== "store/evicted"));
    const state = `${status.connection}, ${status.subscriptions.map((it) => it.state)}, last failure ${failures.at(-1)}`;
    return found.map((violation) => `tab ${index}, stream ${stream}: ${violation} (${state})`);
  });
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  test(`soak, seed ${seed}.`, async ({ site }) => {
    const random = randomness(seed);
    const pick = (choices) => choices[Math.floor(random() * choices.length)];
    const { proxy } = site;
    for (const flags of [[], STANDARD]) await site.stream(...flags, "--block-ms", "1000");
    const tabs = await Promise.all(["a", "a", "b"].map(async (name) => ({ name, lanes: [0], page: await site.tab() })));
    const open = ({ page, name, lanes }) => page.evaluate(start, { name, lanes });
    await Promise.all(tabs.map(open));
    await Promise.all(tabs.map(({ page }) => page.evaluate(async () => void (await readers[0].live()))));

    const accepted = [];
    const write = async ({ page, name }, stream = pick([0, 1]), lane = pick(LANES)) => {
      const words = `${name} ${accepted.length} in lane ${lane}`;
      accepted.push({ name, stream, words, messageId: await page.evaluate(append, [stream, lane, words]) });
    };
    const relane = async (tab) => {
      tab.lanes = pick(LANE_SETS);
      expect(await tab.page.evaluate(changeLanes, tab.lanes)).toEqual(["ok", "ok"]);
    };
    const heal = () => (proxy.page = null);
    const deploy = async ({ page }) => {
      const restore = await removeFiles(page);
      await freezeAndResume(page);
      await page.evaluate(() => Promise.all(clients.map(({ client }) => client.usage())).then(() => undefined));
      await restore();
    };
    const steps = [
      deploy,
      ({ page }) => loseStorage(page, pick(["throws", "closes"])),
      ({ page }) => setClock(page, pick([-3_600_000, 0, 600_000])),
      ({ page }) => page.evaluate((stream) => app.outcome(clients[stream].client.renew()), pick([0, 1])),
      ...Array(11).fill(write),
      ...[relane, relane, heal, heal, heal],
      (tab) => tab.page.reload().then(() => open(tab)),
      () => proxy.cut(),
      () => (proxy.page = { status: pick([200, 403, 404, 502]) }),
      () => (proxy.latencyMs = pick([0, 20, 150])),
      () => pick(proxy.providers).control("collect", { keepMs: pick([0, 500]) }),
    ];
    for (let step = 0; step < STEPS; step++) {
      await pick(steps)(pick(tabs));
      await sleep(pick([0, 20, 200]));
    }

    heal();
    // A gap before a subscription's first checkpoint is reported with the next record.
    const isLive = ({ page }) =>
      page.evaluate(() => Promise.race([readers[0].live().then(() => null), readers[0].ended]));
    expect(await Promise.all(tabs.map(isLive))).toEqual([null, null, null]);
    await write(tabs[0], 0, 0);
    const check = async () => [...(await violations(tabs, accepted, 0)), ...(await violations(tabs, accepted, 1))];
    await expect.poll(check, { timeout: 60_000 }).toEqual([]);
  });
}
