/** A team chats and edits, removes a member and migrates. Its provider lies in the middle of that. */
import { migrateStream, openStream } from "remuda/admin";
import { audit } from "remuda/verify";
import { fieldsOf } from "../../world/lies/layout.js";
import { expect } from "../support/programs.js";
import type { Liar, Lie } from "./liar.js";
import type { Team } from "./team.js";

/** Only the text that is written after the removal is this long. */
const LATE_BYTES = 2_000;

export async function migrationStory(team: Team, isFast: boolean, lie: Lie | null) {
  const { liar, attempt, write, edit, openPage } = team;
  let [admin, target] = [team.served, await team.create("successor")];
  const [alice, bob] = await Promise.all([team.join("alice"), team.join("bob")]);
  await write(alice, "alice", "first");
  await write(bob, "bob", "second");
  if (isFast) {
    const archived = await openPage(alice);
    await edit(archived, "in a snapshot");
    await archived.whenArchived();
    archived.destroy();
    await edit(await openPage(bob), "in a record");
  }
  await Promise.all([alice.close(), bob.close()]);
  const bobsGeneration = BigInt((await admin.read()).stream.encryptionGeneration);

  liar.begin();
  team.served = admin = (await attempt(openStream({ ...team.owner, name: "team" }))) ?? admin;
  const isRemoved = await attempt(admin.removeMember("bob").then(() => true));
  const carol = await attempt(team.join("carol", team.signal));
  const proofs = [];
  const chat = async () => {
    await attempt(write(carol, "carol", "late".padEnd(LATE_BYTES, ".")));
    const options = { lanes: ["chat"], from: { last: 1 } };
    const stop = await carol.subscribe(options).record();
    await team.read(carol, options, () => true);
    await carol.subscribe(options).loadEarlier(10);
    if (!lie) expect((await audit((await stop()).file)).findings).toEqual([]);
  };
  const document = async () => {
    const [expected, page] = [[...team.edits], await openPage(carol)];
    await attempt(edit(page, "under the lie").then(() => page.whenArchived()));
    if ((await page.whenProven()) === "proven") proofs.push([expected, [...page.doc.getMap().keys()]]);
  };
  if (carol) await Promise.all([attempt(chat()), isFast && attempt(document())]);
  const migrate = () => migrateStream({ from: admin, to: target, redirect: () => (team.served = target) });
  await attempt(migrate());

  await team.repent(async () => {
    if (team.served !== target) await admin.removeMember("bob");
    await migrate();
  });
  await team.conclude();
  for (const [expected, keys] of proofs)
    expect(keys, "a proven document has every earlier edit").toEqual(expect.arrayContaining(expected));
  const late = lateGenerations(liar, admin.streamId);
  if (isRemoved)
    expect(
      late.filter((it) => it <= bobsGeneration),
      "no late text uses Bob's keys",
    ).toEqual([]);
  if (!lie) expect([late.length, proofs.length]).toEqual([1, Number(isFast)]);
}

/** The key generation of each append of the late text to a stream. */
function lateGenerations({ sent }: Liar, streamId: string) {
  return sent.flatMap(({ isFrame, bytes }) => {
    if (!isFrame || bytes.length < LATE_BYTES) return [];
    const fields = fieldsOf("ClientMessage", bytes.subarray(1));
    const [stream, generation] = ["stream_id", "encryption_generation"].map((name) => {
      const field = fields.find(({ path }) => path === `AppendRequest.${name}`);
      return field && bytes.subarray(1).subarray(field.start, field.end);
    });
    return stream?.toString("hex") === streamId ? [generation.readBigUInt64BE()] : [];
  });
}
