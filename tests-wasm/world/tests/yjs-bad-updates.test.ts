/** One member's bad update neither voids another's edits nor stops the document. */

import type * as Y from "yjs";
import { encode, PART, UPDATE } from "../../../pkg/src/documents/message.js";
import { startOwned } from "../support/owner.js";
import { openDocument, type Page } from "../support/team.js";
import { expect, test } from "../support/test.js";

for (const [story, earlier, junk] of [
  ["a used id", "One.", "x".repeat(100)],
  ["a part of the edit's ids", "One.", "x"],
  ["an id that only presence has shown", "", "x".repeat(100)],
])
  for (const page of ["open", "reloaded", "in two tabs"])
    test(`an offline edit arrives after another member took ${story}, with the page ${page}`, async (world) => {
      const team = await startOwned(world, { encrypted: true, authors: true });
      const device = team.device("alice");
      const open = ({ imports }): Page => openDocument(imports, imports.remuda.connect("/access"), "plan");
      const tab = device.open();
      const pages = [open(tab), ...(page === "in two tabs" ? [open(device.open())] : [])];
      const mallory = await team.load(await team.join("mallory"));
      await Promise.all([...pages, mallory].map(({ whenSynced }) => whenSynced));
      await pages[0].type(earlier).whenDurable();
      await world.eventually(() => expect(mallory.text).toBe(earlier));

      device.setOnline(false);
      await pages[0].type(" I object.").whenStored();
      mallory.doc.clientID = pages[0].doc.clientID;
      mallory.doc.getText("unused").insert(0, junk);
      await mallory.whenArchived();
      await mallory.remuda.close();
      if (page === "reloaded") pages[0] = open(await tab.reload());
      device.setOnline(true);
      await pages[0].whenSynced;
      await pages[0].whenDurable();
      await pages[0].type("!").whenDurable();

      const expected = `${earlier} I object.!`;
      const carol = await team.load(await team.join("carol"));
      await carol.whenSynced;
      await world.eventually(() =>
        expect([...pages, carol].map(({ text }) => text)).toEqual([...pages, carol].map(() => expected)),
      );
      const { item } = team.node.imports.Y.createRelativePositionFromTypeIndex(carol.doc.getText(), earlier.length + 1);
      expect([carol.authorOf(item)?.user, pages[0].error]).toEqual(["alice", null]);
    });

for (const count of [1, 2])
  test(`a proof does not add an update that readers refused for its taken id, in ${count} record(s)`, async (world) => {
    const team = await startOwned(world, { encrypted: true, authors: true });
    const { Y, yjs } = team.node.imports;
    const mallory = await team.load(await team.join("mallory"));
    await mallory.type("Mine.").whenDurable();
    await mallory.remuda.close();
    const scratch = new Y.Doc();
    scratch.clientID = mallory.doc.clientID;
    scratch.getText().insert(0, "Alice's longer text.");
    const update = Y.encodeStateAsUpdate(scratch);
    const parts = [update.slice(0, 9), update.slice(9)].map((bytes, index) => encode(PART, [1, index, 2], bytes));
    const alice = await team.join("alice");
    const { document: lane } = await yjs.lanesOf(alice, "plan");
    for (const payload of count === 1 ? [encode(UPDATE, [], update)] : parts)
      await (await alice.append({ lane, payload })).durable;

    const carol = await team.load(await team.join("carol"));
    const codes = [];
    carol.on("connection-error", ({ code }) => codes.push(code));
    await carol.whenProven();
    expect(carol.text).toBe("Mine.");
    expect(codes).not.toContain("client/index-incomplete");
  });

/** Updates for clocks that Alice has not reached. Her id has "One." at the clocks 0 to 3. */
const AHEAD: Record<string, (text: Y.Text, take: () => Uint8Array) => Uint8Array> = {
  "deletes her next edits": (text, take) => {
    text.insert(0, "x".repeat(100));
    take();
    text.delete(0, 100);
    return take();
  },
  "continues her next edit": (text, take) => {
    text.insert(4, "xxx");
    take();
    text.insert(7, "x".repeat(100));
    return take();
  },
};

for (const [attack, make] of Object.entries(AHEAD))
  for (const state of ["online", "offline"])
    test(`Alice's edits arrive after an update that ${attack}, while she is ${state}`, async (world) => {
      const team = await startOwned(world, { encrypted: true, authors: true });
      const device = team.device("alice");
      const { imports } = device.open();
      const alice = openDocument(imports, imports.remuda.connect("/access"), "plan");
      await alice.whenSynced;
      await alice.type("One.").whenDurable();
      if (state === "offline") {
        device.setOnline(false);
        await alice.type(" I object.").whenStored();
      }
      const { Y, yjs } = team.node.imports;
      const [mallory, scratch, updates] = [await team.join("mallory"), new Y.Doc(), []];
      scratch.clientID = alice.doc.clientID;
      scratch.getText().insert(0, "One.");
      scratch.on("update", (update) => updates.push(update));
      const payload = encode(
        UPDATE,
        [],
        make(scratch.getText(), () => updates.pop()),
      );
      await (await mallory.append({ lane: (await yjs.lanesOf(mallory, "plan")).document, payload })).durable;
      await team.admin.removeMember("mallory");
      device.setOnline(true);
      await world.sleep(10_000);
      if (state === "online") await alice.type(" I object.").whenDurable();
      await alice.type("!").whenDurable();

      const carol = await team.load(await team.join("carol"));
      await carol.whenSynced;
      expect([carol.text, carol.text.replaceAll("x", "")]).toEqual([alice.text, "One. I object.!"]);
      const authorAt = (at: number) =>
        carol.authorOf(Y.createRelativePositionFromTypeIndex(carol.doc.getText(), at).item)?.user;
      const hers = [...carol.text].filter((_, at) => authorAt(at) === "alice").join("");
      expect(hers).toMatch(/^One\. [^x]*!$/);
    });

test("a document that passes from one user to another names each", async (world) => {
  const team = await startOwned(world, { authors: true });
  const { Y, yjs } = team.node.imports;
  const doc = new Y.Doc();
  for (const user of ["alice", "bob"]) {
    const page = new yjs.RemudaProvider(await team.join(user), "plan", doc);
    await page.whenSynced;
    doc.getMap("map").set(user, true);
    await page.whenDurable();
    await page.destroy();
  }
  const carol = await team.load(await team.join("carol"));
  await carol.whenSynced;
  expect([...carol.doc.getMap("map")._map].map(([key, { id }]) => [key, carol.authorOf(id)?.user]).sort()).toEqual([
    ["alice", "alice"],
    ["bob", "bob"],
  ]);
});

const BAD = {
  "is cut short": encode(UPDATE, [], Uint8Array.of(1, 200, 7)),
  "builds on nothing": encode(UPDATE, [], Uint8Array.of(1, 1, 7, 5, 0x84, 7, 4, 1, 97, 0)),
  "deletes what nobody wrote": encode(UPDATE, [], Uint8Array.of(0, 1, 7, 1, 0, 9)),
  "builds on itself": encode(UPDATE, [], Uint8Array.of(1, 1, 7, 0, 0x84, 7, 0, 1, 97, 0)),
  "never gets its last part": encode(PART, [1, 0, 2], Uint8Array.of(1)),
};

for (const [fault, payload] of Object.entries(BAD))
  for (const reader of ["present", "far behind"])
    test(`an update that ${fault} does not stop a reader who is ${reader}`, async (world) => {
      const team = await startOwned(world, { encrypted: true, authors: true });
      const [mallory, errors] = [await team.join("mallory"), []];
      let alice = await team.load(await team.join("alice"));
      await alice.type("a").whenArchived();
      if (reader === "far behind") await alice.remuda.close();
      const { document: lane } = await team.node.imports.yjs.lanesOf(mallory, "plan");
      await (await mallory.append({ lane, payload })).durable;
      if (reader === "far behind") {
        const append = async () => (await mallory.append({ lane: "chat", payload: "x", ordered: false })).durable;
        await Promise.all(Array.from({ length: 300 }, append));
        alice = await team.load(await team.join("alice"));
      }
      alice.on("connection-error", ({ code }) => errors.push(code));
      await alice.whenSynced;
      await alice.type("b").whenArchived();
      const carol = await team.load(await team.join("carol"));
      await carol.whenSynced;
      expect([carol.text, await carol.whenProven(), carol.error, alice.error]).toEqual(["ab", "proven", null, null]);
      expect(errors.filter((code) => code !== "client/not-an-update")).toEqual([]);
    });
