/** Each limit of `limits.md` admits its own value, and refuses one more. `pkg/test/limits.test.ts` names the test of each row. */
import type { Remuda } from "remuda";
import { put, refusal, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DAY_MS = 86_400_000;
const RECORD_BYTES = 256 << 10;
/** What a queued append takes besides its payload. */
const HEADER_BYTES = 156;

const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index));

/** Waits for the first item of a subscription. */
async function firstItem(remuda: Remuda, options: Parameters<Remuda["subscribe"]>[0]): Promise<void> {
  await put(remuda, "an item");
  for await (const _ of remuda.subscribe(options)) return;
}

/** Queues appends while the provider is down. */
function queue(team: Team, remuda: Remuda, sizes: number[]): Promise<unknown> {
  team.provider.kill();
  return Promise.all(sizes.map((size) => remuda.append({ lane: "chat", payload: new Uint8Array(size) })));
}

type Attempt = (amount: number, remuda: Remuda, team: Team) => Promise<unknown>;

/** Each attempt has a client and a member of its own. */
const LIMITS: [name: string, limit: number, refused: RegExp, attempt: Attempt, kind?: "standard"][] = [
  ["a record", RECORD_BYTES, /too-large/, (size, remuda) => put(remuda, "x".repeat(size))],
  ["maxLanes", 16_384, /from 1 to 16384/, (maxLanes, _, { admin }) => admin.configure({ maxLanes })],
  [
    "maxAppendBytesPerSec",
    64 << 20,
    /maxAppendBytesPerSec/,
    (maxAppendBytesPerSec, _, { admin }) => admin.configure({ maxAppendBytesPerSec }),
  ],
  ["unsent appends", 1_024, /^store\/outbox-full/, (count, remuda, team) => queue(team, remuda, Array(count).fill(0))],
  [
    "unsent bytes",
    16 << 20,
    /^store\/outbox-full/,
    (bytes, remuda, team) =>
      queue(team, remuda, [...Array(63).fill(RECORD_BYTES), bytes - 63 * RECORD_BYTES - 64 * HEADER_BYTES]),
  ],
  ["a lane's name", 256, /^client\/invalid-argument/, (length, remuda) => put(remuda, "", "x".repeat(length))],
  [
    "a group's name",
    256,
    /`group` must be/,
    (length, remuda) => remuda.createGroup({ lane: "jobs", group: "x".repeat(length) }),
    "standard",
  ],
  [
    "listed lanes",
    512,
    /512/,
    (count, remuda) =>
      firstItem(remuda, { lanes: ["chat", ...times(count - 1, (index) => `${index}`)], from: "start" }),
  ],
  ["last records", 10_000, /10,000/, (last, remuda) => firstItem(remuda, { lanes: ["chat"], from: { last } })],
  [
    "a presence state",
    2_048,
    /2048 bytes/,
    async (bytes, remuda, { node }) =>
      node.imports.presence.presence(remuda, { lane: "chat", state: "x".repeat(bytes - 2) }),
  ],
  [
    "joined lanes",
    64,
    /^client\/presence-full/,
    async (count, remuda, { node }) =>
      times(count, (index) => node.imports.presence.presence(remuda, { lane: `${index}` })),
  ],
];

for (const [name, limit, refused, attempt, kind = "fast"] of LIMITS) {
  test(`the limit of ${name} is ${limit}`, async (world) => {
    const team = await startTeam(world, { class: kind });
    team.rights = { alice: { role: "admin" }, bob: { role: "admin" } };
    const [alice, bob] = [await team.join("alice"), await team.join("bob")];
    expect(await refusal(attempt(limit, alice, team))).toBe("accepted");
    expect(await refusal(attempt(limit + 1, bob, team))).toMatch(refused);
  });
}

for (const [kind, days] of [
  ["fast", 1],
  ["standard", 7],
] as const) {
  test(`a ${kind} stream keeps a record for ${days} days by default`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const alice = await team.join("alice");
    await put(alice, "x".repeat(10_000));
    await alice.close();
    const storedAfter = async (ms: number): Promise<boolean> => {
      await world.skip(ms);
      await world.sleep(120_000);
      return (await team.admin.usage()).recordBytes > 10_000;
    };
    expect([await storedAfter(days * DAY_MS - 180_000), await storedAfter(60_000)]).toEqual([true, false]);
  });
}

test("the limit of new lanes is 256 a minute, and further ones wait", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const alice = await team.join("alice");
  await alice.lanes().next();
  let made = 0;
  const create = async (): Promise<void> => {
    for (let count = 0; count < 60; count++) await alice.createLane().then(() => made++);
  };
  const all = Promise.all(times(10, create));
  await world.sleep(50_000);
  expect(made).toBe(256);
  await all;
});
