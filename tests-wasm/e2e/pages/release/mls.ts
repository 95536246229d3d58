/** One MLS group. Carol was removed, Bob is an epoch behind, Alice has an unsent message, and Dave only has a key package. */
import { type MlsClient, openMls } from "remuda/streaming/mls";
import { backendOf, type Network, type Scenario, take, text, until } from "./scenario.js";

const USERS = ["alice", "bob", "carol", "dave"];

function open(network: Network, user: string): Promise<MlsClient> {
  const worker = () => new Worker(new URL("./mls.worker.ts", import.meta.url), { type: "module" });
  return openMls({ ...backendOf(network), allowLoopback: true, worker, user, identity: user });
}

const installation = async (client: MlsClient) => (await client.self()).installation;

async function confirm(client: MlsClient, queuing: Promise<{ number: bigint }>): Promise<void> {
  await client.confirmed(localStorage.group, (await queuing).number);
}

/** The stored messages and membership changes. */
async function stored(client: MlsClient) {
  const count = (await take((await client.topics.history()).messages)).length;
  return count > 0 ? take(client.replay(), count) : [];
}

async function texts(client: MlsClient) {
  return (await stored(client)).flatMap((message) => (message.kind === "application" ? [text(message.content)] : []));
}

const receives = (client: MlsClient, words: string) => until(async () => (await texts(client)).includes(words));

export const mls: Scenario = {
  async write() {
    {
      await using alice = await open("online", "alice");
      await using bob = await open("online", "bob");
      await using carol = await open("online", "carol");
      await using dave = await open("online", "dave");
      for (const invitee of [bob, carol, dave]) await invitee.publishKeyPackage();
      const group = await alice.createGroup();
      localStorage.group = group;
      await confirm(alice, alice.addMembers(group, [await installation(bob), await installation(carol)]));
      await confirm(alice, alice.send(group, "first"));
      await confirm(alice, alice.removeMembers(group, [await installation(carol)]));
      await receives(bob, "first");
      await confirm(bob, bob.send(group, "after the removal"));
      await receives(carol, "first");
      await until(async () => !(await carol.groupInfo(group)).isMember);
      await bob.close();
      await confirm(alice, alice.updateKeys(group));
      await confirm(alice, alice.send(group, "while Bob was away"));
    }
    await using offline = await open("offline", "alice");
    await offline.send(localStorage.group, "unsent");
  },
  async read() {
    const read = async (user: string) => {
      await using client = await open("offline", user);
      const describe = async (group: Parameters<MlsClient["groupInfo"]>[0]) => ({
        ...(await client.groupInfo(group)),
        queued: await client.queued(group),
      });
      const groups = await Promise.all((await client.groups()).map(describe));
      return [user, { self: await client.self(), groups, messages: await stored(client) }];
    };
    return Object.fromEntries(await Promise.all(USERS.map(read)));
  },
  async resume() {
    const { group } = localStorage;
    await using alice = await open("online", "alice");
    await using bob = await open("online", "bob");
    await using carol = await open("online", "carol");
    await receives(bob, "unsent");
    await confirm(bob, bob.send(group, "from Bob"));
    // Dave is still offline, so the welcome uses the key package that the release published.
    await using absent = await open("offline", "dave");
    await confirm(bob, bob.addMembers(group, [await installation(absent)]));
    await absent.close();
    await using dave = await open("online", "dave");
    await until(async () => (await dave.groups()).length > 0);
    await confirm(dave, dave.send(group, "with Dave"));
    for (const member of [alice, bob]) await receives(member, "with Dave");
    await carol.topics.sync();
    return { alice: await texts(alice), bob: await texts(bob), carol: await texts(carol), dave: await texts(dave) };
  },
};
