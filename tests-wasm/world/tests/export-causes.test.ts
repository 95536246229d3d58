/** Each result of an audit names its true cause: in the headline, in a problem, and in the files that it blames. */
import { createHash } from "node:crypto";
import {
  audited,
  CHECKPOINT,
  CLAIM,
  type Frame,
  framesOf,
  RECORD,
  resealed,
  SEAL,
  withHeader,
} from "../support/exports.js";
import { type Made, startPlant } from "../support/plant.js";
import { expect, test } from "../support/test.js";

const UNENDED = /^Earlier file \d does not reach an end that the provider has signed\./;
const LACKS_START = /^The chain lacks the start of (the log|some lanes) before (.*) UTC\./m;

function edited(made: Made, edit: (frames: Frame[]) => Frame[]): Made {
  return { ...made, file: resealed(edit(framesOf(made.file))) };
}

/** Leaves out the last `count` records with their checkpoints. */
function shortened(made: Made, count = 1): Made {
  return edited(made, (frames) => {
    const records = [...frames.keys()].filter((at) => frames[at][0] === RECORD);
    return frames.filter(([tag], at) => at < records.at(-count) || ![RECORD, CHECKPOINT].includes(tag));
  });
}

const withoutClaims = (made: Made): Made => edited(made, (frames) => frames.filter(([tag]) => tag !== CLAIM));

for (const kind of ["fast", "standard"] as const) {
  const plain = { class: kind, authors: false };

  test(`${kind}: a shortened and resealed export is the only cause, wherever it stands in a chain`, async (world) => {
    const { team, write, save, compare } = await startPlant(world, plain);
    const whole: Made[] = [];
    const yearly: Made[] = [];
    for (let year = 0; year < 3; year++) {
      await write(["one", "two"]);
      whole.push(await save());
      yearly.push(await save({ after: yearly.at(-1)?.file }));
    }
    await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    const copy = await save();
    const chains = [whole, yearly, [whole[0], whole[1], yearly[2]], [whole[0], whole[2], copy]];
    const changes = [shortened, (made: Made) => shortened(made, made.entries), withoutClaims];
    for (const [index, chain] of chains.entries())
      for (const at of chain.keys())
        for (const [change, shorten] of changes.entries()) {
          const [first, second, last] = chain.with(at, shorten(chain[at]));
          const report = await compare(last, first, second);
          const name = at === 2 ? "this export" : `earlier file ${at + 1}`;
          const label = `chain ${index}, file ${at}, change ${change}`;
          expect(report, label).toMatchObject({
            headline: `Incomplete: ${at === 2 ? "a part" : "the end"} of ${name} is missing`,
            problems: [expect.stringMatching(at === 2 ? /^The entries do not reach an end/ : UNENDED)],
            blamed: [name],
          });
          expect(JSON.stringify(report), label).not.toMatch(/damaged|wrong order|There is a gap/);
        }
  });

  test(`${kind}: a shortened export still shows a fork, and a damaged one claims no equal entries`, async (world) => {
    const { team, write, save, compare } = await startPlant(world, plain);
    const backup = team.provider.folder.copy();
    team.provider.restart(backup.copy());
    await write(["cracked valve", "pass"]);
    const kept = await save();
    team.provider.restart(backup);
    await write(["pass", "pass"]);
    const rewritten = await save();
    expect(await compare(rewritten, shortened(kept))).toMatchObject({
      result: "violations",
      comparisons: [{ earlierEntry: 1 }],
    });
    const { result, problems } = await compare(rewritten, { file: kept.file.subarray(0, -1) });
    expect(result).toBe("violations");
    expect(problems.join()).not.toMatch("No entry that both files show differs");
  });

  test(`${kind}: an export that is resealed inside a frame is changed, also as an earlier file`, async (world) => {
    const { write, save, compare } = await startPlant(world, plain);
    await write(["one", "two"]);
    const made = await save();
    const frames = framesOf(made.file);
    const seal = frames.find(([tag]) => tag === SEAL);
    const file = resealed([...frames.slice(0, -2), [frames.at(-2)[0], Buffer.alloc(0)], seal]);
    file.writeUInt32BE(1_000, file.length - seal[1].length - 9);
    createHash("sha256")
      .update(file.subarray(0, -seal[1].length - 5))
      .digest()
      .copy(file, file.length - seal[1].length);
    const problems = [expect.stringMatching(/is damaged\. A part of the file is malformed/)];
    expect(await compare({ ...made, file })).toMatchObject({ result: "violations", problems });
    expect(await compare(made, { file })).toMatchObject({ result: "violations", problems });
  });

  test(`${kind}: a chain that starts after the log says so in its headline`, async (world) => {
    const { write, save, compare } = await startPlant(world, plain);
    const lanes = ["inspections", "repairs"];
    const years: Made[] = [];
    let oneLane: Made;
    for (let year = 0; year < 4; year++) {
      for (const lane of lanes) await write(["entry"], lane);
      oneLane ??= await save();
      years.push(await save({ lanes, after: years.at(-1)?.file }));
    }
    const [first, second, third, fourth] = years;
    const startOf = async (...earlier: Made[]): Promise<string[] | undefined> => {
      const { result, headline, notices } = await compare(fourth, ...earlier);
      expect(result).toBe("verified");
      const start = notices.join("\n").match(LACKS_START)?.slice(1);
      expect(headline.match(/, but the chain lacks the start of (.*)$/)?.[1]).toBe(start?.[0]);
      return start;
    };
    const from = ({ period }: Made): string => period.from.slice(0, 19).replace("T", " ");
    expect(await startOf(first, second, third)).toBeUndefined();
    expect(await startOf(second, third)).toEqual(["the log", from(second)]);
    expect(await startOf(third)).toEqual(["the log", from(third)]);
    expect(await startOf(oneLane, second, third)).toEqual(["some lanes", from(second)]);
    expect((await compare(await save({ lanes }), third)).headline, "it has the whole log").not.toMatch("lacks");
  });

  test(`${kind}: a chain that starts with a recovery without a backup lacks the start of the log`, async (world) => {
    const { team, write, save, compare } = await startPlant(world, plain);
    await write(["before"]);
    await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    await write(["after"]);
    const made = await save();
    const terms = JSON.parse(JSON.parse(String(framesOf(made.file)[0][1])).terms);
    const lostTerms = JSON.stringify({ ...terms, copy: { ...terms.copy, isLost: true } });
    const lost = (made: Made): Made => edited(made, (frames) => withHeader(frames, { terms: lostTerms }));
    await write(["next year"]);
    const next = await save({ after: made.file });
    expect((await compare(lost(made))).headline).toBe("Incomplete: entries were lost before the log was recovered");
    expect((await compare(next, made)).headline).not.toMatch("lacks");
    expect((await compare(lost(next), lost(made))).headline).toMatch(/^Verified: .* lacks the start of the log$/);
  });

  test(`${kind}: other keys are the cause, and no file is called damaged for them`, async (world) => {
    const { team, write, save } = await startPlant(world, plain);
    await write(["one"]);
    const { file, subject } = await save();
    const trust = { providerKey: subject.providerKey, authority: subject.erasureKey };
    const headline = "Failed: this export does not match your keys";
    const mismatch = expect.stringContaining("The file has no authority key");
    const report = await audited(team.node.imports, file, { trust, earlier: file });
    expect(report).toMatchObject({ headline, problems: [mismatch], blamed: ["this export"] });
    expect(report.comparisons[0].text).toMatch("was not compared, because this export does not match your keys");
    expect(await audited(team.node.imports, file.subarray(0, -1), { trust })).toMatchObject({
      headline,
      problems: [mismatch, expect.stringContaining("does not end with its seal")],
    });
  });

  test(`${kind}: an export without claims has the place of its period`, async (world) => {
    const { write, save, compare } = await startPlant(world, plain);
    const ends: Date[] = [];
    for (const text of ["one", "two", "three"]) {
      await write([text]);
      ends.push(new Date(world.now));
    }
    await world.skip(3_600_000);
    const first = await save({ to: ends[0] });
    const second = await save({ after: first.file, to: ends[1] });
    const third = await save({ after: second.file });
    expect((await compare(third, first, withoutClaims(second))).headline).toMatch(/^Verified: .* of 3 exports$/);
  });
}

test("exports by lane and of all lanes have a gap only where a record is missing", async (world) => {
  const { write, save, compare } = await startPlant(world, { class: "standard", authors: false });
  await write(["first"]);
  await write(["first"], "repairs");
  const byLane = await save();
  const from = new Date(world.now);
  await write(["second"], "repairs");
  const quiet = await save({ lanes: "all", from });
  expect(await compare(quiet, byLane)).toMatchObject({
    headline: "Incomplete: this export cannot be compared with the earlier file",
    problems: [expect.stringContaining("no signature joins them")],
  });

  await write(["third"]);
  const third = await save({ after: quiet.file });
  await write(["fourth"]);
  const fourth = await save({ after: third.file });
  await write(["fifth"]);
  const fifth = await save({ after: fourth.file });
  expect((await compare(third, quiet)).problems).toEqual([expect.stringContaining("has no record in the lanes")]);
  expect((await compare(fifth, quiet, third, fourth)).result).toBe("verified");
  expect(await compare(fifth, quiet, fourth)).toMatchObject({
    headline: "Incomplete: there is a gap between earlier file 1 and earlier file 2",
  });
});

test("a copy keeps the order of the edits of two documents", async (world) => {
  const { team, save, compare } = await startPlant(world, {});
  const alice = await team.join("alice");
  const pages = [team.open(alice, "one"), team.open(alice, "two")];
  for (const page of [...pages, ...pages]) await page.type("Edit.").whenArchived();
  await alice.close();
  const documents = { lanes: [], documents: ["one", "two"] };
  const kept = await save(documents);
  await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
  const { result, list } = await compare(await save(documents), kept);
  expect(result).toBe("verified");
  expect(list.map(({ lane }) => lane).slice(-4)).toEqual(["one", "two", "one", "two"]);
});
