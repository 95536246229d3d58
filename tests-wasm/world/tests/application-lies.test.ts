/** Every lie of the test kit is told on an application's own stream, which is encrypted and has authors, and is caught. */
import type { ConnectOptions, Remuda } from "remuda";
import type { CreateStreamOptions } from "remuda/admin";
import { LIES, type Lie } from "../../../pkg/src/testing/lies.js";
import { readChat } from "../support/chat-members.js";
import { type ControlledApp, startControlledApp } from "../support/controlled-app.js";
import { put } from "../support/team.js";
import { expect, test } from "../support/test.js";

/** Calls `tell` to start the lie, and resolves to the code that catches it. */
type Story = (app: ControlledApp, tell: () => Promise<void>) => Promise<string | undefined>;

const QUEUE = { lane: "chat", group: "workers" };
const FAST = {};
const STANDARD = { class: "standard" } as const;
const EXPIRING = { ...STANDARD, config: { retentionMs: 86_400_000 } };

const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "unnoticed",
    ({ code }) => code,
  );

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

async function post(writer: Remuda, count: number): Promise<void> {
  for (let number = 0; number < count; number++) await put(writer, String(number));
}

/** The first failure that a client reports from now on. */
function nextFailure(client: Remuda): Promise<string> {
  return new Promise((resolve) => client.addEventListener("failure", ({ detail }) => resolve(detail.failure.code)));
}

/** A reader follows the lanes while a writer posts. */
const following =
  (read: (client: Remuda) => Promise<AsyncIterable<unknown>> | AsyncIterable<unknown>): Story =>
  async (app, tell) => {
    const [alice, bob] = [await app.join("alice"), await app.join("bob")];
    await post(alice, 1);
    const ended = codeOf(drain(await read(bob)));
    await app.world.sleep(5_000);
    await tell();
    // The writer is lied to as well, so it cannot await the proof.
    for (const payload of ["1", "2"]) await alice.append({ lane: "chat", payload });
    return ended;
  };

const live = following((client) => client.messages("chat"));
const twoLanes = following((client) => client.subscribe({ lanes: ["chat", "news"] }));
const allLanes = following((client) => client.subscribe({ lanes: "all" }));

const afterErasure: Story = (app, tell) =>
  live(app, async () => {
    const { messages } = await readChat(await app.join("carol"));
    await app.world.eventually(() => expect(messages).toHaveLength(1));
    await (await app.stream()).erase(messages[0].position);
    await app.world.sleep(5_000);
    await tell();
  });

/** A newcomer loads the history by a range read. */
const history: Story = async (app, tell) => {
  await post(await app.join("alice"), 4);
  await tell();
  return codeOf(drain(await (await app.join("bob")).messages("chat")));
};

const worker: Story = async (app, tell) => {
  const alice = await app.join("alice");
  await alice.createGroup(QUEUE);
  await post(alice, 2);
  await tell();
  return codeOf(drain(alice.group(QUEUE)));
};

const deadLetters: Story = async (app, tell) => {
  const alice = await app.join("alice");
  await alice.createGroup(QUEUE);
  await post(alice, 1);
  for await (const delivery of alice.group(QUEUE)) {
    await delivery.reject("unwanted");
    break;
  }
  await tell();
  const failure = nextFailure(alice);
  return Promise.race([codeOf(drain(alice.deadLetters(QUEUE))), failure]);
};

async function expire(app: ControlledApp): Promise<void> {
  await post(await app.join("alice"), 3);
  await app.world.skip(2 * EXPIRING.config.retentionMs);
  await app.control("collect", {});
}

const pruned: Story = async (app, tell) => {
  await expire(app);
  await tell();
  return codeOf(drain(await (await app.join("bob")).messages("chat")));
};

/** Each floor is valid alone, so only the audit of both recordings finds the lie. */
const twoFloors: Story = async (app, tell) => {
  await expire(app);
  await tell();
  const recordings = [];
  for (const user of ["bob", "carol"]) {
    const stop = await (await app.join(user)).subscribe({ lanes: ["chat"], from: "start" }).record();
    await app.world.sleep(5_000);
    recordings.push((await stop()).file);
    await app.control("chain", { operation: "advance" });
  }
  const { stream } = await (await app.stream()).read();
  const report = await app.node.imports.verify.auditTogether(recordings, {
    trust: { providerKey: stream.providerSigningKey },
  });
  return /evidence\/floor-regression/.exec(JSON.stringify(report))?.[0] ?? JSON.stringify(report);
};

const appending: Story = async (app, tell) => {
  const alice = await app.join("alice");
  await post(alice, 1);
  await tell();
  const failure = nextFailure(alice);
  await alice.append({ lane: "chat", payload: "1" });
  return failure;
};

const creatingLane: Story = async (app, tell) => {
  const alice = await app.join("alice");
  await tell();
  const failure = nextFailure(alice);
  await expect(alice.createLane()).rejects.toMatchObject({ code: "command/outcome-unknown" });
  return failure;
};

const removing: Story = async (app, tell) => {
  await post(await app.join("alice"), 1);
  await tell();
  return codeOf((await app.stream()).removeMember("alice"));
};

/** An honest client sends no batch that it cannot verify. The forger's client believes in another rotation key. */
const forgedKeys: Story = async (app, tell) => {
  const { owner } = await app.stream();
  const { generateHolderKey, generateMemberKey } = app.node.imports.remuda;
  const [memberKey, forged] = [await generateMemberKey(), await generateHolderKey()];
  const follow = (): Promise<Remuda> => owner.connect({ memberKey, onlyPublishes: false });
  const reader = await follow();
  const { platform } = owner.chain;
  const honest = platform.client;
  const rotationKey = Buffer.from(forged.publicKey).toString("hex");
  const real = (await owner.publicKeys()).rotationKey;
  const readChain: ConnectOptions["readChain"] = async ({ streamId }) => {
    const answer = await app.provider.fetch(new Request(`${app.provider.url}/cbqs/broker-state?stream=${streamId}`));
    const state = Buffer.from(await answer.arrayBuffer()).toString("hex");
    return new Uint8Array(Buffer.from(state.replaceAll(real, rotationKey), "hex"));
  };
  platform.client = {
    ...honest,
    connect: (options) => honest.connect({ ...options, readChain, facts: { ...options.facts, rotationKey } }),
  };
  const forger = await follow();
  await app.world.sleep(5_000);
  await tell();
  const caught = new Promise<string>((resolve) =>
    reader.addEventListener("key", ({ detail }) => detail.failure && resolve(detail.failure.code)),
  );
  const batch = { generation: 1n, recipients: [memberKey.publicKey], dataKey: new Uint8Array(32) };
  await forger.publishKeyBatch({ ...batch, rotationKey: forged.privateKey });
  return caught;
};

const STORIES: Record<Lie, [Partial<CreateStreamOptions>, ...Story[]]> = {
  "withhold-record": [FAST, live, history],
  "inject-record": [FAST, live],
  "relabel-lane": [FAST, twoLanes],
  "extra-lane": [FAST, live, history],
  "unlinked-receipt": [FAST, live, history],
  "wrong-key": [FAST, live, history],
  "void-without-transition": [FAST, live, history],
  "erase-without-order": [FAST, live, history],
  "erase-another-record": [FAST, afterErasure],
  "break-global-chain": [STANDARD, allLanes],
  "break-lane-chain": [STANDARD, live, history],
  "withhold-receipt": [STANDARD, allLanes],
  "forge-receipt-key": [STANDARD, live, history],
  "forge-lease": [STANDARD, worker],
  "fork-group": [STANDARD, worker],
  "foreign-holder": [STANDARD, worker],
  "skip-attempt": [STANDARD, worker],
  "reuse-queue-position": [STANDARD, worker],
  "invent-dead-letter": [STANDARD, deadLetters],
  "stray-dead-letter": [STANDARD, deadLetters],
  "forge-dead-letter": [STANDARD, deadLetters],
  "regress-floor": [EXPIRING, twoFloors],
  "unjustified-floor": [STANDARD, history],
  "wrong-anchor": [EXPIRING, pruned],
  "forge-append-receipt": [STANDARD, appending],
  "forge-lane-id": [FAST, creatingLane],
  "forge-key-receipt": [FAST, removing],
  "take-forged-batch": [FAST, forgedKeys],
  "withhold-batch": [FAST, history],
  "reorder-batches": [FAST, history],
  "foreign-batch": [FAST, history],
};

for (const transport of ["web-socket", "long-poll"] as const)
  for (const lie of Object.keys(LIES) as Lie[]) {
    const [kind, ...stories] = STORIES[lie];
    for (const story of stories)
      test(`${lie} is caught ${story === history ? "in the history, " : ""}over ${transport}`, async (world) => {
        const app = startControlledApp(world, transport, kind);
        const code = await story(app, () => app.control("lies", { lies: [lie], after: 0 }));
        expect([code, (await app.record()).lieRecord]).toEqual([LIES[lie], { [lie]: true }]);
      });
  }

test("a lie reaches a stream that is created after it", async (world) => {
  const app = startControlledApp(world, undefined);
  await app.control("lies", { lies: ["withhold-record"], after: 0 });
  const alice = await app.join("alice");
  const chat = await alice.messages("chat");
  await chat.append("hello");
  expect(await codeOf(drain(chat))).toBe(LIES["withhold-record"]);
});
