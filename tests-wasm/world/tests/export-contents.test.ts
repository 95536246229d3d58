/** An auditor reads the names, entries and documents that members read. */
import {
  audited,
  CERTIFICATE,
  CLAIM,
  exported,
  type Frame,
  framesOf,
  resealed,
  SNAPSHOT,
  withHeader,
} from "../support/exports.js";
import { put, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DAY_MS = 86_400_000;
const SIGNED = { encrypted: true, authors: true };

function withCertificates(frames: Frame[], change: object): Frame[] {
  const changed = (body: Buffer): Buffer => Buffer.from(JSON.stringify({ ...JSON.parse(String(body)), ...change }));
  return frames.map(([tag, body]) => [tag, tag === CERTIFICATE ? changed(body) : body]);
}

test("an exporter cannot change the rights or the settings that decide a document's text", async (world) => {
  const team = await startTeam(world, SIGNED);
  const { imports } = team.node;
  await team.open(team.join("bob")).type("Not safe.").whenDurable();
  const victor = await team.join("victor");
  const { file, subject: trust } = await exported(imports, victor, { documents: ["page"] });
  const problemOf = async (frames: Frame[]): Promise<string | undefined> => {
    const body = resealed(frames);
    const message = Buffer.concat([Buffer.from("remuda/export-seal/v1\n"), body.subarray(-113, -81)]);
    body.set(await victor.session.sign(message), body.length - 64);
    return (await audited(imports, body, { trust, yjs: imports.Y })).problems[0];
  };
  const frames = framesOf(file);
  const noRights = { rights: "00".repeat(16) };
  expect(await problemOf(frames)).toBeUndefined();
  for (const changed of [
    withCertificates(frames, noRights),
    withCertificates(frames, { until: "" }),
    withHeader(frames, { isStrict: false, terms: '{"isStrict":false}' }),
    frames.filter(([tag]) => tag !== CLAIM),
  ])
    expect(await problemOf(changed)).toMatch("did not sign the rights");
  const unsigned = withCertificates(frames, { ...noRights, termsSignature: undefined });
  expect(await problemOf(unsigned)).toMatch("no author's certificate");
  expect(await problemOf(withHeader(unsigned, { termsSignature: undefined }))).toMatch("Only the exporter says");
});

test("an export without the owner's signatures is incomplete, and still serves as an earlier file", async (world) => {
  const team = await startTeam(world, SIGNED);
  const { imports } = team.node;
  const victor = await team.join("victor");
  await put(victor, "first");
  await world.sleep(1_000);
  const { file, subject: trust } = await exported(imports, victor, { lanes: ["chat"] });
  const unsigned = { termsSignature: undefined };
  const stripped = resealed(withHeader(withCertificates(framesOf(file), unsigned), unsigned));
  const message = Buffer.concat([Buffer.from("remuda/export-seal/v1\n"), stripped.subarray(-113, -81)]);
  stripped.set(await victor.session.sign(message), stripped.length - 64);

  await put(victor, "second");
  const later = await exported(imports, victor, { lanes: ["chat"] });
  expect((await audited(imports, later.file, { trust, earlier: stripped })).headline).toMatch(/^Verified.*unchanged/);
  expect(await audited(imports, stripped, { trust })).toMatchObject({ texts: ["first"], result: "incomplete" });
});

test("an export skips the conflicting edit that a client skips, and labels an unknown structure", async (world) => {
  const team = await startTeam(world, SIGNED);
  const { imports } = team.node;
  const { Y } = imports;
  const page = team.open(team.join("alice"));
  await page.type("Pay 1").whenDurable();
  const mallory = await team.join("mallory");
  const rival = Object.assign(new Y.Doc(), { clientID: page.doc.clientID });
  rival.getText().insert(0, "xxxxx000");
  const { document: lane } = await imports.yjs.lanesOf(mallory, "page");
  await (await mallory.append({ lane, payload: Uint8Array.of(0, ...Y.encodeStateAsUpdate(rival)) })).durable;
  const read = async () => (await exported(imports, mallory, { documents: ["page"], yjs: Y })).documents[0];
  expect(await read()).toMatchObject({
    text: "Pay 1",
    editors: ["alice"],
    notices: [expect.stringContaining("skips 1")],
  });
  page.doc.getText().format(0, 5, { strike: true });
  await page.whenDurable();
  expect((await read()).notices.at(-1)).toMatch("structure of this document is unknown");
});

for (const kind of [SIGNED, {}])
  test(`${JSON.stringify(kind)}: an old document starts from its snapshot, and has its archived edits`, async (world) => {
    const team = await startTeam(world, kind);
    const { imports } = team.node;
    const alice = await team.join("alice");
    const page = team.open(alice);
    await page.type("In the snapshot.").whenArchived();
    await page.type(" Archived.").whenDurable();
    await put(alice, "no document");
    await alice.close();
    await world.skip(2 * DAY_MS);
    const bob = await team.join("bob");
    await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
    for (const selection of [{ documents: ["page"] }, { lanes: "all" }] as const)
      expect(await exported(imports, bob, { ...selection, yjs: imports.Y })).toMatchObject({
        result: "incomplete",
        entries: 0,
        documents: [{ text: "In the snapshot. Archived.", snapshot: { author: kind === SIGNED ? "alice" : null } }],
      });

    const again = team.open(bob);
    await again.whenSynced;
    await again.type(" Retained.").whenDurable();
    await world.sleep(1_000);
    const to = new Date(world.now);
    await again.type(" Later.").whenArchived();
    const options = { documents: ["page"], yjs: imports.Y };
    expect((await exported(imports, bob, { ...options, to })).documents[0].text).toBe(
      "In the snapshot. Archived. Retained.",
    );
    const { file, documents, subject: trust } = await exported(imports, bob, options);
    expect(documents[0].text).toBe(again.text);
    const frames = framesOf(file);
    const [, snapshot] = frames.find(([tag]) => tag === SNAPSHOT);
    snapshot[snapshot.length - 40] ^= 1;
    expect((await audited(imports, resealed(frames.slice(0, -1)), { trust })).result).toBe("violations");
  });

for (const kind of [SIGNED, {}])
  test(`${JSON.stringify(kind)}: a document keeps its name through a migration`, async (world) => {
    const team = await startTeam(world, kind);
    const { imports } = team.server;
    const alice = await team.join("alice");
    await team.open(alice).type("Policy.").whenArchived();
    await alice.close();
    await world.sleep(1_000);
    const kept = await exported(imports, await team.admin.connect(), { documents: ["page"] });
    const to = await imports.admin.createStream({ ...team.owner, ...kind, name: "next" });
    await imports.admin.migrateStream({ from: team.admin, to, redirect: () => Object.assign(team, { admin: to }) });
    const { file, subject: trust } = await exported(imports, await to.connect(), { documents: ["page"] });
    expect(await audited(imports, file, { trust, earlier: kept.file, yjs: imports.Y })).toMatchObject({
      headline: expect.stringMatching(/^Verified: .* in a copy, unchanged since/),
      entries: kept.entries,
      documents: [{ lane: "page", text: "Policy.", isWhole: true }],
    });
  });

for (const kind of ["fast", "standard"] as const)
  test(`${kind}: a mistyped lane is reported, and packed payloads count as entries`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const { imports } = team.node;
    const alice = await team.join("alice");
    const packer = new imports.pack.Packer(alice, { lane: "log" });
    await Promise.all(["one", "[2]", "three"].map((text) => packer.append(text)));
    await world.sleep(2_000);
    const lanes = ["log", "lgo"];
    const whole = await exported(imports, alice, { lanes, allowUnused: true });
    expect(whole.texts).toEqual(["one", "[2]", "three"]);
    expect(new Set(whole.list.map(({ messageId }) => messageId)).size).toBeLessThan(3);
    expect(whole.headline).toMatch("3 entries, 1 lane never used");
    const { notices } = await exported(imports, alice, { lanes, from: new Date(world.now), allowUnused: true });
    expect(notices.join(" ")).toMatch(/never had a record in "lgo"\..*--documents.* no entry in "log"\./);
  });
