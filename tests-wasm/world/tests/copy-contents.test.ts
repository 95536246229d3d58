/** A copy has the records that readers show, makes none of them more trusted, and counts the others. */
import { encode, UPDATE } from "../../../pkg/src/documents/message.js";
import { joinAsBot, readChat, say } from "../support/chat-members.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

/** Names a certificate, without its signature. */
const under = (idByte: number, content: Uint8Array): Uint8Array =>
  Uint8Array.of(0xa7, 0x52, 1, 0, ...Buffer.alloc(16, idByte), ...Buffer.alloc(64), ...content);

for (const kind of ["fast", "standard"] as const)
  test(`${kind}: unsigned messages and edits stay refused after a migration and a recovery`, async (world) => {
    const options = { class: kind, encrypted: true, authors: true };
    const team = await startTeam(world, options);
    const { createStream, migrateStream, recoverStream } = team.server.imports.admin;
    const bot = await joinAsBot(team);
    for (const payload of ["1", under(7, Buffer.from("2")), under(0, Buffer.from("3"))]) await put(bot, payload);
    await say(team, "alice", 4);
    if (kind === "fast") {
      await using alice = await team.join("alice");
      const [page, { Y }] = [team.open(alice), team.node.imports];
      await page.type("true").whenDurable();
      const doc = new Y.Doc();
      doc.getText().insert(0, "false");
      const edit = encode(UPDATE, [], Y.encodeStateAsUpdate(doc));
      for (const payload of [edit, under(7, edit)]) await put(bot, payload, page.lane);
    }
    await bot.close();
    const expectWhole = async (): Promise<void> => {
      await using carol = await team.join("carol");
      const { messages, shown } = await readChat(carol);
      await world.eventually(() => expect(shown).toEqual([2, 4]));
      expect(messages.map(({ author }) => author)).toEqual([null, "alice"]);
      if (kind === "standard") return;
      const page = team.open(carol);
      await page.whenSynced;
      expect([await page.whenProven(), page.text]).toEqual(["proven", "true"]);
    };
    await expectWhole();
    expect((await recoverStream({ ...team.owner, confirm: () => true })).dropped).toEqual({ forged: 1 });
    await expectWhole();
    const to = await createStream({ ...team.owner, ...options, name: "next" });
    const result = await migrateStream({ from: team.admin, to, redirect: () => Object.assign(team, { admin: to }) });
    expect(result.dropped).toBeUndefined();
    await expectWhole();
  });
