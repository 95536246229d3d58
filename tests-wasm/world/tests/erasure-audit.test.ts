/** An audit stays verified after an erasure, and says what was erased. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExportOptions } from "remuda/inspect";
import { audited, exported, type Frame, framesOf, ORDER, RECORD, resealed, withHeader } from "../support/exports.js";
import { startOwned } from "../support/owner.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const SECRET = `the password is hunter2, ${"and this text is longer than an excerpt. ".repeat(3)}`;
const LOG = Array.from({ length: 28 }, (_, index) => (index === 4 ? SECRET : `pump ${index + 1}`));
const ERASED = [4, 20];
const OTHER_KEY = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
/** The package's own defaults. */
const DEFAULTS = { authors: undefined, encrypted: undefined, config: { retentionMs: Infinity } };

type Made = Awaited<ReturnType<typeof exported>>;

async function startPlant(world: World, kind: object) {
  const team = await startOwned(world, { ...DEFAULTS, ...kind });
  const { imports } = team.node;
  const plant = {
    team,
    imports,
    async write(texts: unknown[], lane = "log"): Promise<void> {
      await using alice = await team.join("alice");
      const log = await alice.messages(lane);
      for (const text of texts) await (await log.append(text)).durable;
      await world.sleep(1_000);
    },
    /** `indexes` count the messages that are left. */
    async erase(indexes: number[], { lane = "log", files = false } = {}): Promise<void> {
      await using reader = await team.join("reader");
      const positions = [];
      for await (const { position } of await reader.messages(lane, { through: "now" })) positions.push(position);
      await team.admin.erase(
        indexes.map((index) => positions[index]),
        { files },
      );
      await world.sleep(1_000);
    },
    async save(options: Omit<ExportOptions, "write"> = { lanes: ["log"] }): Promise<Made> {
      await using clerk = await team.join("clerk");
      return await exported(imports, clerk, options);
    },
    async migrate(name = "next"): Promise<void> {
      const { createStream, migrateStream } = team.server.imports.admin;
      const to = await createStream({ ...team.owner, ...DEFAULTS, ...kind, name });
      await migrateStream({ from: team.admin, to, redirect: () => (team.admin = to) });
    },
    compare: (later: Made, earlier: Made) =>
      audited(imports, later.file, { trust: later.subject, earlier: earlier.file, yjs: imports.Y }),
  };
  return plant;
}

const since = (...indexes: number[]): object[] => [
  {
    result: "continues",
    erased: indexes.map((index) => ({
      number: index + 1,
      author: "alice",
      text: JSON.stringify(LOG[index]),
      erasedAt: expect.any(String),
    })),
  },
];

/** The frame of each erased record, and the offset of its order there. */
function erasedIn(frames: Frame[]): [body: Buffer, order: number][] {
  const bodies = frames.filter(([tag, body]) => tag === RECORD && body.includes("ERS1")).map(([, body]) => body);
  return bodies.map((body) => [body, body.indexOf("ERS1") + 36]);
}

/** With `REMUDA_VECTORS=1`, it adds a vector that `exports.json` lacks. */
function addVector(name: string, { file, subject: trust, result, period, list: entries }: Made, more = {}): void {
  if (!process.env.REMUDA_VECTORS) return;
  const path = join(import.meta.dirname, "../../../pkg/test/vectors/exports.json");
  const vectors = JSON.parse(readFileSync(path, "utf8"));
  if (vectors.some((it) => it.name === name)) return;
  const vector = {
    name,
    trust,
    result,
    ...(result === "verified" && { period, entries }),
    file: file.toString("hex"),
    ...more,
  };
  writeFileSync(path, `${JSON.stringify([...vectors, vector], null, 2)}\n`);
}

for (const kind of ["fast", "standard"] as const) {
  test(`${kind}: an export stays verified, and matches last year's`, async (world) => {
    const { write, erase, save, compare, imports } = await startPlant(world, { class: kind });
    await write(LOG);
    const first = await save();
    const startMs = world.now;
    await erase(ERASED);
    for (const lanes of [["log"], "all"] as const) {
      const second = await save({ lanes });
      expect(second).toMatchObject({
        headline: "Verified: 28 entries, 2 erased by the owner, not compared with an earlier file",
        erased: 2,
        erasures: [expect.stringMatching(/^The owner erased 2 entries in /)],
        texts: LOG.map((text, index) => (ERASED.includes(index) ? "" : JSON.stringify(text))),
      });
      expect(second.notProven.join()).not.toMatch("without a verified author");
      const entry = second.list[4];
      expect(entry).toMatchObject({ kind: "erased", author: null, messageId: first.list[4].messageId });
      expect(Date.parse(entry.erasedAt)).toBeGreaterThanOrEqual(startMs);
      expect(imports.inspect.csvLine(entry)).toMatch(/"erased","Erased by the owner at /);
      const compared = await compare(second, first);
      expect(compared).toMatchObject({ result: "verified", comparisons: since(...ERASED) });
      expect(compared.erasures[1]).toMatch(/^Entry 5 of the earlier file .*hunter2/);
      expect(await compare(second, second)).toMatchObject({ result: "verified", comparisons: since() });
    }
  });

  test(`${kind}: an export that starts after the erased entries still reports them`, async (world) => {
    const { write, erase, save, compare } = await startPlant(world, { class: kind });
    await write(LOG);
    const first = await save();
    await erase(ERASED);
    await write(["pump 29"]);
    const second = await save({ lanes: ["log"], after: first.file });
    expect(second.headline).toMatch("Verified: 1 entry, 2 earlier entries erased by the owner, not compared");
    expect(await compare(second, first)).toMatchObject({ result: "verified", comparisons: since(...ERASED) });
    const third = await save({ lanes: ["log"], after: second.file });
    expect(await compare(third, second)).toMatchObject({ result: "verified", erasures: [] });
  });

  test(`${kind}: a missing payload without its own signed order is a violation`, async (world) => {
    const { write, erase, save, imports } = await startPlant(world, { class: kind, authors: false, encrypted: false });
    await write(LOG.slice(2, 6));
    const earlier = await save();
    await erase([0]);
    await erase([1]);
    const made = await save();
    const { file, subject: trust } = made;
    const audit = (frames: Frame[], pins = trust) => audited(imports, resealed(frames), { trust: pins });
    expect(await audit(framesOf(file))).toMatchObject({ result: "verified", erased: 2 });
    addVector(`${kind}-erased`, made, { earlier: earlier.file.toString("hex"), erasedSince: [1, 3] });

    const misdated = framesOf(file);
    const [[body, order]] = erasedIn(misdated);
    body[order + 75] ^= 1;
    const refused = await audit(misdated);
    expect(refused).toMatchObject({ result: "violations", erasures: [] });
    expect(refused.problems[0]).toMatch("did not sign the order");
    addVector(`${kind}-erased-with-a-false-order`, { ...refused, file: resealed(misdated) });

    const swapped = framesOf(file);
    const [[one, at], [other, otherAt]] = erasedIn(swapped);
    const singleOrderBytes = 193;
    other.copy(one, at, otherAt, otherAt + singleOrderBytes);
    expect((await audit(swapped)).problems[0]).toMatch("for other records");

    const unpinned = { providerKey: trust.providerKey };
    const after = await save({ lanes: ["log"], after: earlier.file });
    for (const erasureKey of [undefined, OTHER_KEY]) {
      expect((await audit(withHeader(framesOf(file), { erasureKey }), unpinned)).result).toBe("violations");
      // Without the true key, the orders would pass for binary entries.
      const frames = withHeader(framesOf(after.file), { erasureKey });
      expect((await audit(frames, unpinned)).result).toBe("unconfirmed");
      expect((await audit(frames)).headline).toMatch(erasureKey ? "Failed" : "2 earlier entries erased by the owner");
    }
  });

  test(`${kind}: only the auditor's own key makes an erasure verified`, async (world) => {
    const { write, erase, save, compare, imports } = await startPlant(world, { class: kind, authors: false });
    await write(LOG);
    const first = await save();
    const { providerKey, erasureKey } = first.subject;
    const resultOf = async ({ file }: Made, trust: object) => (await audited(imports, file, { trust })).result;
    expect(await resultOf(first, { providerKey })).toBe("verified");
    await erase(ERASED);
    for (const options of [{}, { after: first.file }]) {
      const second = await save({ lanes: ["log"], ...options });
      expect(await resultOf(second, { providerKey })).toBe("unconfirmed");
      expect(await resultOf(second, { providerKey, erasureKey })).toBe("verified");
      expect(await resultOf(second, { providerKey, erasureKey: OTHER_KEY })).toBe("violations");
      // An auditor who expects authors must not get a file without their rules.
      expect(await resultOf(second, { providerKey, authority: erasureKey })).toBe("violations");
      // Release 0.7.0 wrote no key for such a stream.
      const old = { ...first, file: resealed(withHeader(framesOf(first.file), { erasureKey: undefined })) };
      expect(await resultOf(old, { providerKey, erasureKey })).toBe("verified");
      expect(await compare(second, old)).toMatchObject({
        result: "verified",
        comparisons: [{ erased: [{ number: 5 }, { number: 21 }] }],
      });
    }
  });

  test(`${kind}: a comparison across migrations explains each erased entry`, async (world) => {
    const { write, erase, save, migrate, compare } = await startPlant(world, { class: kind });
    await write(LOG);
    await write([SECRET], "notes");
    const [first, firstOfAll] = [await save(), await save({ lanes: "all" })];
    await erase([20]);
    await erase([0], { lane: "notes" });
    const between = await save();
    await migrate();
    await erase([4]);
    for (const name of [null, "third"]) {
      if (name) await migrate(name);
      const copy = await save({ lanes: ["log"], after: first.file });
      expect(copy.headline).toMatch("Verified: 28 entries in a copy, 2 erased by the owner");
      expect(await compare(copy, first)).toMatchObject({ result: "verified", comparisons: since(...ERASED) });
      expect(await compare(copy, between)).toMatchObject({ result: "verified", comparisons: since(4) });
      expect(await compare(await save({ lanes: "all" }), firstOfAll)).toMatchObject({
        result: "verified",
        comparisons: [{ erased: [{ number: 5 }, { number: 21 }, { number: 29 }] }],
      });
    }
  });

  test(`${kind}: after a recovery, an erasure explains no other loss`, async (world) => {
    const { team, write, erase, save, compare } = await startPlant(world, { class: kind });
    await write(LOG);
    const first = await save();
    const backup = team.provider.folder.copy();
    await write(["cracked valve"]);
    const longer = await save();
    await erase(ERASED);
    team.provider.restart(backup);
    const { createStream, recoverStream } = team.server.imports.admin;
    await recoverStream({ ...team.owner, confirm: () => true });
    team.admin = await createStream({ ...team.owner, ...DEFAULTS, class: kind });
    await write(["a substitute"]);
    await erase([26]);
    const copy = await save();
    expect(await compare(copy, first)).toMatchObject({ result: "verified", comparisons: since(...ERASED) });
    expect(await compare(copy, longer)).toMatchObject({
      result: "violations",
      problems: [expect.stringMatching(/entry 29 .*cracked valve.* lacks it/)],
    });
  });

  test(`${kind}: a recording with an erased record needs the authority, and blames nobody without it`, async (world) => {
    const { team, write, erase, imports } = await startPlant(world, { class: kind });
    await write(LOG);
    await erase(ERASED);
    const reader = await team.join("reader");
    const subscription = reader.subscribe({ lanes: ["log"], from: "start" });
    const stop = await subscription.record();
    await subscription.caughtUp();
    const { file } = await stop();
    const [{ providerKey }, authority] = [reader.session.facts, await team.admin.authority()];
    expect(await imports.verify.audit(file, { trust: { providerKey, authority } })).toMatchObject({
      result: "verified",
      findings: [],
    });
    expect(await imports.verify.audit(file, { trust: { providerKey } })).toMatchObject({
      result: "unconfirmed",
      verdict: "consistent",
      blame: { contradictions: [], signed: [], unattributed: [] },
      trust: { notes: expect.arrayContaining([expect.stringContaining("add the authority key")]) },
    });
  });

  test(`${kind}: a monitor that resumes after an erasure verifies it`, async (world) => {
    const { team, write, erase, imports } = await startPlant(world, { class: kind });
    const trust = { providerKey: (await team.admin.read()).stream.providerSigningKey };
    const [state, end] = [new Map(), new AbortController()];
    const first = imports.monitor.watch(team.url, { token: "auditor", trust, state, signal: end.signal });
    await world.sleep(1_000);
    await write(["before"], "notes");
    end.abort();
    await first;
    await write(LOG);
    await erase(ERASED);
    const resumed = await imports.monitor.watch(team.url, { token: "auditor", trust, state, durationMs: 5_000 });
    expect(resumed.result).toBe("verified");
    expect(resumed.records).toBeGreaterThan(LOG.length);
  });
}

test("a recording's authors leave out erased records and orders", async (world) => {
  const { team, write, erase, imports } = await startPlant(world, { encrypted: false });
  await write(LOG);
  await erase(ERASED);
  const reader = await team.join("reader");
  const subscription = reader.subscribe({ lanes: ["log"], from: "start" });
  const stop = await subscription.record();
  await subscription.caughtUp();
  const { file } = await stop();
  expect(await imports.inspect.auditAuthors(file, reader)).toMatchObject({ users: { alice: 26 }, rejected: [] });
});

test("a deleted document is verified and erased, also in a copy", async (world) => {
  const { team, save, migrate, compare, imports } = await startPlant(world, {});
  {
    await using alice = await team.join("alice");
    const complaint = await team.load(alice, "complaint");
    for (const text of ["Dana has ", "accused Eli"]) await complaint.type(text).whenDurable();
    await (await team.load(alice, "menu")).type("Soup on Monday").whenDurable();
  }
  const selections = [{ documents: ["complaint", "menu"] }, { documents: ["complaint"] }, { lanes: "all" as const }];
  const earlier = [];
  for (const selection of selections) earlier.push(await save({ ...selection, yjs: imports.Y }));
  const edits = earlier[1].texts;
  expect(edits).toContain("accused Eli");
  const expectExplained = async (hasAfter: boolean): Promise<void> => {
    for (const [index, selection] of selections.entries()) {
      const later = await save({ ...selection, ...(hasAfter && { after: earlier[index].file }) });
      const { headline, erasures, comparisons } = await compare(later, earlier[index]);
      expect(headline).toMatch(/^Verified: .* erased by the owner, .*unchanged since/);
      expect(erasures[0]).toMatch("The owner erased all of ");
      expect(comparisons[0].erased.map(({ text }) => text)).toEqual(edits);
    }
  };
  await team.admin.deleteDocument("complaint");
  expect(await save({ ...selections[0], yjs: imports.Y })).toMatchObject({
    result: "verified",
    documents: [
      { lane: "complaint", text: "", isWhole: false, notices: [expect.stringContaining("has erased")] },
      { lane: "menu", text: "Soup on Monday", isWhole: true },
    ],
  });
  await expectExplained(false);
  await expectExplained(true);
  await migrate();
  await expectExplained(true);
});

test("an erased file is not missing, wherever its order is", async (world) => {
  const { team, write, erase, save, imports } = await startPlant(world, {});
  const references = [];
  {
    await using alice = await team.join("alice");
    for (const name of ["passport.jpg", "pump.jpg"])
      references.push(await imports.files.putFile(alice, new TextEncoder().encode(name), { lane: "log", name }));
  }
  await write([references[0], references]);
  await write([references], "notes");
  await erase([0], { files: true });
  const files = [{ isVerified: false, erasedAt: expect.any(String) }, { isVerified: true }];
  expect(await save({ lanes: ["log"], files: true })).toMatchObject({ result: "verified", files });
  const notes = await save({ lanes: ["notes"], files: true });
  expect(notes).toMatchObject({
    headline: expect.stringMatching("Verified: 1 entry, 1 file erased by the owner"),
    files,
  });

  const frames = framesOf(notes.file);
  const audit = (changed: Frame[]) => audited(imports, resealed(changed), { trust: notes.subject });
  const cut = await audit(frames.filter(([tag]) => tag !== ORDER).slice(0, -1));
  expect(cut.files[0]).not.toHaveProperty("erasedAt");
  frames.find(([tag]) => tag === ORDER)[1][75] ^= 1;
  expect((await audit(frames)).problems[0]).toMatch("did not sign the order");
});
