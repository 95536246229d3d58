/** An auditor keeps one year's export, and audits the next beside it. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Made, startPlant } from "../support/plant.js";
import { refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";

const HOUR_MS = 3_600_000;

const incomparable = (reason: string): object => ({
  result: "incomplete",
  comparisons: [{ result: "incomparable", text: expect.stringContaining(reason) }],
});
const CONTINUES = { result: "verified", headline: expect.stringContaining(", unchanged since") };

/** With `REMUDA_SAMPLES=1`, it writes the samples of the auditor's page. */
function saveSamples(samples: Record<string, Made>): void {
  if (!process.env.REMUDA_SAMPLES) return;
  const folder = join(import.meta.dirname, "../../../www/public/export-samples");
  mkdirSync(folder, { recursive: true });
  for (const [name, { file }] of Object.entries(samples)) writeFileSync(join(folder, `${name}.export`), file);
  writeFileSync(join(folder, "keys.json"), `${JSON.stringify(samples.rewritten.subject, null, 2)}\n`);
}

for (const kind of ["fast", "standard"] as const) {
  test(`${kind}: a log that was cut short or rewritten fails beside an export or a recording`, async (world) => {
    const { team, write, save, record, compare } = await startPlant(world, { class: kind });
    await write(["Pump 1: pass"]);
    const backup = team.provider.folder.copy();
    const recordings = await record(() => write(["Pump 2: cracked valve"]));
    const first = await save();
    expect(first.headline).toBe("Verified: 2 entries, not compared with an earlier file");
    expect(first.notices[0]).toMatch(/could have signed another history. Keep this file/);
    await write(["Pump 2: repaired"]);
    const second = await save();
    expect(await compare(second, first)).toMatchObject(CONTINUES);
    expect(await compare(second, ...recordings)).toMatchObject(CONTINUES);
    expect(await compare(first, second)).toMatchObject(incomparable("wrong order"));
    expect((await compare(first, first)).notices.join()).toMatch("reaches no further");

    team.provider.restart(backup);
    const short = await save();
    expect((await compare(short, first)).problems[0]).toMatch(/entry 2 .*cracked valve.* lacks it/);
    expect((await compare(short, ...recordings)).result).toBe("violations");
    await write(["Pump 2: pass", "Pump 3: pass"]);
    const rewritten = await save();
    expect(rewritten.result).toBe("verified");
    expect(await compare(rewritten, first)).toMatchObject({
      result: "violations",
      comparisons: [{ entry: 2, earlierEntry: 2, text: expect.stringMatching(/cracked valve.*2: pass.*evidence\//) }],
    });
    expect((await compare(rewritten, ...recordings)).problems[0]).toMatch("differs is entry 2");
    expect((await compare(await save({ from: new Date(world.now) }), first)).result).not.toBe("verified");
    expect(await refusal(save({ after: first.file }))).toMatch(/^(verify|client\/history-withheld)/);
    if (kind === "standard") saveSamples({ "first-year": first, "second-year": second, rewritten });
  });

  test(`${kind}: an export starts where an earlier file ends, and a gap is no continuation`, async (world) => {
    const { team, write, save, record, compare } = await startPlant(world, { class: kind });
    await write(["first"]);
    const [recording] = await record(() => write(["quiet"], "repairs"));
    const newYear = new Date(world.now);
    team.provider.restart();
    await write(["second"]);
    const later = new Date(world.now);
    await write(["third"]);
    for (const lanes of [["inspections", "repairs", "unused"], "all"] as const) {
      const chosen = { lanes, allowUnused: true };
      const first = await save({ ...chosen, to: newYear });
      const second = await save({ ...chosen, after: first.file });
      expect(await compare(second, first)).toMatchObject({ ...CONTINUES, texts: ["second", "third"] });
      expect(await compare(await save({ ...chosen, after: second.file }), second)).toMatchObject({
        ...CONTINUES,
        entries: 0,
      });
      expect(await compare(await save({ ...chosen, from: newYear }), first)).toMatchObject(CONTINUES);
      expect(await compare(await save({ ...chosen, from: later }), first)).toMatchObject(
        incomparable("There is a gap"),
      );
    }
    const resumed = await save({ after: recording.file });
    expect(await compare(resumed, recording)).toMatchObject({ ...CONTINUES, entries: 2 });
    for (const file of [Buffer.from("notes"), resumed.file.subarray(0, -1)]) {
      expect(await compare(resumed, { file })).toMatchObject(incomparable("damaged"));
      expect(await refusal(save({ after: file }))).toMatch(/^client\/invalid-argument/);
    }
  });

  test(`${kind}: a restored log is named as a copy, and its loss is found`, async (world) => {
    const { team, write, save, compare } = await startPlant(world, { class: kind });
    const from = new Date(world.now);
    const empty = await save({ allowUnused: true });
    await write(["pass", "worn seal"]);
    const to = new Date(world.now);
    const kept = await save();
    const keptAll = await save({ lanes: "all" });
    const backup = team.provider.folder.copy();
    await write(["cracked valve"]);
    await write(["leak"], "incidents");
    const longer = await save();
    team.provider.restart(backup);
    await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });

    expect(await save({ from, to })).toMatchObject({
      result: "incomplete",
      problems: [expect.stringContaining("copy")],
    });
    const copy = await save({ after: kept.file });
    expect(copy.headline).toMatch("Verified: 2 entries in a restored copy");
    expect(copy.notices.join()).toMatch("are lost");
    expect(await compare(copy, kept)).toMatchObject(CONTINUES);
    expect(await compare(await save({ lanes: "all" }), keptAll)).toMatchObject(CONTINUES);
    expect((await compare(copy, keptAll)).headline).toMatch("the compared part unchanged");
    expect(await compare(copy, longer)).toMatchObject({
      result: "violations",
      comparisons: [{ earlierEntry: 3, text: expect.stringMatching(/lost in a restore\.$/) }],
    });
    expect(await compare(copy, empty)).toMatchObject(incomparable("no entry to find"));
    const lostLane = await save({ lanes: ["incidents"], allowUnused: true });
    expect(lostLane.headline).toMatch("never used in that copy");
    expect(lostLane.notices.join()).toMatch("The original may have had records there");
    await write(["repaired"]);
    expect(await compare(await save({ after: copy.file }), copy)).toMatchObject({ ...CONTINUES, texts: ["repaired"] });
  });

  test(`${kind}: a late export is dated by its claim, and expiry hides no mistyped lane`, async (world) => {
    const plain = { class: kind, authors: false, encrypted: false, config: { retentionMs: 24 * HOUR_MS } };
    const { team, write, save, compare } = await startPlant(world, plain);
    await write(["last year"]);
    const to = new Date(world.now);
    await world.skip(2 * HOUR_MS);
    await write(["this year"]);
    const late = await save({ to });
    const { headline, comparisons } = await compare(await save(), late);
    expect(headline).toMatch(/unchanged since .* for entries before /);
    expect(comparisons[0].through).toBe(to.toISOString());
    expect(Date.parse(comparisons[0].since)).toBeGreaterThan(to.getTime() + HOUR_MS);

    await world.skip(48 * HOUR_MS);
    await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
    await write(["retained"]);
    expect(await compare(await save(), late)).toMatchObject(incomparable("have expired"));
    const { notices } = await save({
      lanes: ["inspections", "inspectoins"],
      from: new Date(world.now),
      allowUnused: true,
    });
    expect(notices.join(" ")).toMatch(/in "inspectoins", and there may never have been one.* in "inspections"\./);
  });

  test(`${kind}: a step of the provider's clock hides no entry, and a backdated entry is found`, async (world) => {
    const { team, write, save, compare } = await startPlant(world, { class: kind, authors: false });
    // Within one process, this provider's clock never goes back.
    const step = (skewMs: number): void => Object.assign(team.provider, { skewMs }).restart();
    const writeAt = async (skewMs: number, text: string): Promise<void> => {
      step(skewMs);
      await write([text]);
      step(0);
    };
    await write(["before"]);
    await writeAt(HOUR_MS / 12, "ahead");
    await write(["after"]);
    const to = new Date(world.now);
    expect(Date.parse((await save()).period.to)).toBeLessThanOrEqual(world.now);
    await world.skip(HOUR_MS);
    await write(["next period"]);
    const period = await save({ to });
    expect(period).toMatchObject({ result: "verified", texts: ["before", "ahead", "after"] });
    expect(period.notices.join()).toMatch("clock has stepped");

    const kept = await save();
    await writeAt(-HOUR_MS / 12, "backdated");
    expect(await compare(await save(), kept)).toMatchObject({ result: "violations", comparisons: [{ entry: 5 }] });
  });
}
