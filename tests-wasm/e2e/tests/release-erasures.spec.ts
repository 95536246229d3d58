/** Each release's erasures and sign-outs stay in force, and its successors keep their positions and keys. */
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { offline } from "../release/cluster.js";
import { type Deployment, test } from "../release/deployment.js";
import { DELETED, ERASED_ITEMS, type ErasuresExpected, KEPT, SECRET, STREAMS } from "../release/erasures.js";
import { FIXTURES, readManifest, releasesWith } from "../release/fixture.js";
import { startAccessServer, stream, team } from "../release/host.js";
import { LEFT, NEXT_SESSION } from "../release/sign-outs.js";
import { MESSAGES, PREFIX_DIGITS, type SuccessorExpected } from "../release/successor.js";
import { PAGES } from "../support/pages.js";
import { expect } from "../support/programs.js";

async function expectErasedForNewDevice(deployment: Deployment, { files }: ErasuresExpected) {
  const page = await deployment.otherBrowser();
  const access = await deployment.access(page);
  const signed = await deployment.signed(page);
  const lists = await deployment.lists(page);
  for (const [name, member] of Object.entries(STREAMS)) {
    expect(await lists.read(member("reader"))).toMatchObject({ messages: KEPT, skipped: ["erased"] });
    await expect(signed.download(member("reader"), files[name])).rejects.toThrow("client/file-not-found");
  }
  expect(await access.text(team("reader"), "menu")).toBe("Soup");
  expect(await lists.failure(team("reader"), "complaint")).toEqual(DELETED);
}

for (const release of releasesWith("erasures")) {
  const from = join(FIXTURES, release, "erasures");
  const { expected } = readManifest<ErasuresExpected>(from);

  test(`${release}: the provider and a device keep their erasure orders`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    await startAccessServer(deployment);
    const access = await deployment.access();
    const signed = await deployment.signed();
    const lists = await deployment.lists();

    await test.step("without a provider, only the user who has read the orders lacks the content", async () => {
      for (const [name, member] of Object.entries(STREAMS)) {
        const file = expected.files[name];
        expect(await lists.stored(member("alice"))).toEqual(ERASED_ITEMS);
        expect(await lists.stored(member("carol"))).toEqual([KEPT[0], { text: SECRET, file }, KEPT[1]]);
      }
      expect(await lists.failure(offline(team("alice")), "complaint")).toEqual(DELETED);
      expect(await access.text(offline(team("carol")), "complaint")).toBe(SECRET);
      expect(await signed.download(offline(team("carol")), expected.files.team)).toBe(SECRET);
    });

    await deployment.host();
    expect(await deployment.operator().countOrders()).toEqual(expected.orders);
    await expectErasedForNewDevice(deployment, expected);

    await test.step("a user who was away deletes the content", async () => {
      for (const member of Object.values(STREAMS)) {
        await lists.read(member("carol"));
        expect(await lists.stored(member("carol"))).toEqual(ERASED_ITEMS);
      }
      expect(await lists.failure(team("carol"), "complaint")).toEqual(DELETED);
      await expect(signed.download(team("carol"), expected.files.team)).rejects.toThrow("client/file-not-found");
    });
  });

  test(`${release}: the owner repeats its erasures on a provider's earlier folder`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    const { folder } = deployment.programs;
    rmSync(join(folder, "provider"), { recursive: true });
    renameSync(join(folder, "earlier"), join(folder, "provider"));
    await deployment.host();
    expect(await deployment.operator().countOrders()).toEqual([0, 0]);
    await startAccessServer(deployment);
    await expectErasedForNewDevice(deployment, expected);
  });
}

for (const release of releasesWith("sign-outs")) {
  test(`${release}: interrupted sign-outs finish, and a finished one spares the next session`, async ({ deploy }) => {
    const deployment = await deploy({ pages: PAGES, from: join(FIXTURES, release, "sign-outs"), hasHost: true });
    await startAccessServer(deployment);
    const access = await deployment.access();
    const signed = await deployment.signed();
    expect(await access.admission(offline(team("alice")))).toBe("admitted");
    for (const user of LEFT) expect(await access.admission(offline(team(user))), user).toBe("client/invalid-argument");

    await deployment.host();
    for (const user of LEFT) await signed.post(team(user), "again");
    await signed.post(team("alice"), "last");
    expect(await signed.chat(team("reader"), "last")).toEqual([
      ...["alice", ...LEFT].map((user) => [user, "sent"]),
      ...LEFT.map((user) => [user, "again"]),
      ["alice", NEXT_SESSION],
      ["alice", "last"],
    ]);
  });
}

for (const release of releasesWith("successor")) {
  test(`${release}: a successor keeps its positions, and the key of its copy from newcomers`, async ({ deploy }) => {
    const from = join(FIXTURES, release, "successor");
    const { positions } = readManifest<SuccessorExpected>(from).expected;
    const deployment = await deploy({ pages: PAGES, from, hasHost: true });
    await deployment.host();
    await startAccessServer(deployment);
    const lists = await deployment.lists();
    const otherPage = await deployment.otherBrowser();
    const other = await deployment.lists(otherPage);
    const access = await deployment.access(otherPage);

    await test.step("the stored and a new device have the same positions, and resume at each", async () => {
      for (const device of [lists, other])
        expect(await device.read(team("alice"))).toEqual({ messages: MESSAGES, positions, skipped: [] });
      for (const [index, position] of positions.entries()) {
        const { messages } = await other.read(team(`reader-${index}`), position);
        expect(messages).toEqual(MESSAGES.slice(index + 1));
      }
    });

    await test.step("a device without history gets the key after the copy's, without a rotation", async () => {
      const { dataKeys } = await access.answer(team("newcomer-2"));
      expect(dataKeys.map(({ generation }) => generation)).toEqual(["1"]);
      const read = await other.read(team("newcomer-2"));
      expect(read).toMatchObject({ messages: MESSAGES.slice(-1), skipped: ["sealed", "sealed"] });
    });

    await test.step("later positions sort higher, also after another recovery", async () => {
      await other.say(team("bob"), "new");
      await stream(deployment, "recover team --yes");
      await other.say(team("bob"), "newest");
      const read = await lists.read(team("alice"));
      expect(read.messages).toEqual([...MESSAGES, "new", "newest"]);
      expect(read.positions.slice(0, -2)).toEqual(positions);
      expect(read.positions).toEqual(read.positions.toSorted());
      expect(read.positions.at(-2).slice(0, PREFIX_DIGITS)).toBe(positions.at(-1).slice(0, PREFIX_DIGITS));
    });
  });
}
