/** Several exports form a chain. The report blames the files at which it breaks, and names no other cause. */
import type { ExportReport } from "remuda/inspect";
import { secretKeyOf } from "../generator/liar.js";
import { open } from "../lies/answers.js";
import { CLAIM, framesOf, resealed, withHeader } from "../support/exports.js";
import { type Made, startPlant } from "../support/plant.js";
import { expect, test } from "../support/test.js";

const YEARS = 4;
/** Each further file makes five times as many chains. */
const LONGEST = process.env.REMUDA_FULL ? YEARS : 3;
const STATES = ["intact", "cut", "changed", "missing", "forked"] as const;
type State = (typeof STATES)[number];

const nameOf = (index: number): string => `year${index + 1}.export`;
const fileOf = (bytes: Uint8Array, index: number): File => new File([bytes as Uint8Array<ArrayBuffer>], nameOf(index));

function* chains(length: number): Generator<State[]> {
  if (length === 0) return yield [];
  for (const start of chains(length - 1)) for (const state of STATES) yield [...start, state];
}

/** A forked year continues the true year before it, and has other entries than the year after it follows. */
function expectedOf(states: State[]): { result: string; blamed: string[]; problems: RegExp[] } {
  const given = [...states.keys()].filter((index) => states[index] !== "missing");
  const isDamaged = (index: number): boolean => states[index] === "cut" || states[index] === "changed";
  const pairs = given.slice(1).map((later, at) => [given[at], later]);
  const isFork = ([earlier, later]: number[]): boolean => states[earlier] === "forked" && later === earlier + 1;
  const isGap = ([earlier, later]: number[]): boolean => !isDamaged(earlier) && later > earlier + 1;
  const breaks = pairs.filter((pair) => isFork(pair) || isGap(pair));
  const blamed = given.filter((index) => isDamaged(index) || breaks.flat().includes(index));
  const damage = given.filter(isDamaged).map((index) => {
    const reason =
      states[index] === "cut"
        ? "It is cut off after \\d+ entr(y|ies)\\."
        : "The file was changed [^.]*\\. Anyone [^.]*\\.";
    return new RegExp(`^"${nameOf(index)}" is damaged\\. ${reason} Use another copy of it\\.$`);
  });
  const links = breaks.map((pair) => {
    const [earlier, later] = pair.map((index) => `"${nameOf(index)}"`);
    return new RegExp(
      isFork(pair)
        ? `^${later} differs from ${earlier}.*two histories`
        : `^There is a gap between ${earlier} and ${later}`,
    );
  });
  const hasViolation = states.includes("changed") || pairs.some(isFork);
  const result = hasViolation ? "violations" : blamed.length > 0 ? "incomplete" : "verified";
  return { result, blamed: blamed.map(nameOf), problems: [...damage, ...links] };
}

function bytesOf(state: State, { file }: Made, forked: Made): Uint8Array {
  // The damage is in the last record or checkpoint, after the signed start.
  const at = file.length - 200;
  if (state === "cut") return file.subarray(0, at);
  if (state === "changed") return Buffer.from(file).fill(file[at] ^ 4, at, at + 1);
  return state === "forked" ? forked.file : file;
}

for (const kind of ["fast", "standard"] as const) {
  test(`${kind}: each chain of up to ${LONGEST} files has the right result, blame and causes`, async (world) => {
    const { team, write, save } = await startPlant(world, { class: kind });
    const { inspect } = team.node.imports;
    const years: Made[] = [];
    const forks: Made[] = [];
    for (let index = 0; index < YEARS; index++) {
      const after = years.at(-1)?.file;
      const backup = team.provider.folder.copy();
      // Both branches then have the same epoch.
      team.provider.restart(backup.copy());
      await write([`forged ${index}`, "pass"]);
      forks.push(await save({ after }));
      team.provider.restart(backup);
      await write([`true ${index}`, "pass"]);
      years.push(await save({ after }));
    }

    let audits = 0;
    for (let length = 1; length <= LONGEST; length++)
      for (const states of chains(length)) {
        if (states.at(-1) === "missing") continue;
        const files = states.flatMap((state, index) =>
          state === "missing" ? [] : fileOf(bytesOf(state, years[index], forks[index]), index),
        );
        // The order of the earlier files does not matter.
        const earlier = audits++ % 2 ? files.slice(0, -1) : files.slice(0, -1).reverse();
        const report = await inspect.auditExport(files.at(-1), { trust: years[0].subject, earlier });
        const { result, blamed, problems } = expectedOf(states);
        expect(report, states.join()).toMatchObject({
          result,
          blamed,
          problems: problems.map((it) => expect.stringMatching(it)),
        });
        const otherCauses = /wrong order|lost its end|cannot be compared|restart|expired|spelling/;
        expect([report.headline, ...report.problems, ...report.notices].join(), states.join()).not.toMatch(otherCauses);
        expect(await inspect.latestExport([...files].reverse()), states.join()).toBe(files.at(-1));
      }
    expect(audits).toBe(5 ** LONGEST - 1);
  });

  test(`${kind}: whole exports blame only the two years around a fork, and a copy is compared with every year`, async (world) => {
    const { team, write, save } = await startPlant(world, { class: kind });
    const audit = ({ file, subject }: Made, years: Made[]): Promise<ExportReport> =>
      team.node.imports.inspect.auditExport(fileOf(file, years.length), {
        trust: subject,
        earlier: years.map((year, index) => fileOf(year.file, index)),
      });
    const empty = team.provider.folder.copy();
    const whole: Made[] = [];
    for (let index = 0; index < 6; index++) {
      if (index === 4) team.provider.restart(empty);
      await write([`year ${index + 1}`]);
      whole.push(await save());
    }
    expect(await audit(whole[2], whole.slice(0, 2))).toMatchObject({
      headline: expect.stringMatching(/^Verified: 3 entries, unchanged since .*, in a chain of 3 exports$/),
      comparisons: [1, 2].map((next) => ({ result: "continues", file: nameOf(next - 1), comparedWith: nameOf(next) })),
    });
    expect(await audit(whole[5], whole.slice(0, 5))).toMatchObject({
      headline: 'Failed: "year5.export" differs from "year4.export"',
      blamed: [nameOf(3), nameOf(4)],
    });

    const early = team.provider.folder.copy();
    const years = [await save()];
    for (const text of ["third", "fourth"]) {
      await write([text]);
      years.push(await save({ after: years.at(-1).file }));
    }
    team.provider.restart(early);
    await write(["THIRD", "FOURTH"]);
    const { headline } = await audit(await save(), years);
    expect(headline, "the first year that was rewritten").toBe('Failed: "year4.export" differs from "year2.export"');

    const backup = team.provider.folder.copy();
    await write(["lost in the restore"]);
    const kept = await save();
    const quiet = await save({ after: kept.file });
    team.provider.restart(backup);
    await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    const copy = await save({ after: quiet.file });
    expect(await audit(copy, [kept, quiet])).toMatchObject({ result: "violations", blamed: [nameOf(0), nameOf(2)] });
    await write(["after the restore"]);
    expect(await audit(await save({ after: copy.file }), [whole[4], whole[5], copy])).toMatchObject({
      headline: expect.stringMatching(/^Verified: 1 entry .*, in a chain of 4 exports$/),
      problems: [],
    });
  });

  test(`${kind}: a year of other lanes does not fill a lane's gap`, async (world) => {
    const { write, save, compare } = await startPlant(world, { class: kind });
    const lanes = ["inspections", "repairs"];
    const writeBoth = async (): Promise<void> => {
      for (const lane of lanes) await write(["entry"], lane);
    };
    await writeBoth();
    const first = await save({ lanes });
    await writeBoth();
    const [inspections, repairs, both] = [
      await save({ lanes: ["inspections"], after: first.file }),
      await save({ lanes: ["repairs"], after: first.file }),
      await save({ lanes, after: first.file }),
    ];
    await writeBoth();
    const third = await save({ after: both.file });
    expect(await compare(third, first, repairs)).toMatchObject({
      headline: "Incomplete: there is a gap between earlier file 1 and this export",
    });
    expect((await compare(third, first, repairs, inspections)).result).toBe("verified");
    const { result, notices } = await compare(repairs, first, inspections);
    expect(result).toBe("verified");
    expect(notices.join()).not.toContain("Ask for");
    // The lanes of a fast stream share one chain.
    if (kind === "standard")
      expect(notices).toContain("Earlier file 2 is of other lanes than this export. Audit it by itself.");
  });

  test(`${kind}: a claim that denies a record after its file's period is a fork`, async (world) => {
    const { team, write, save, compare } = await startPlant(world, { class: kind, authors: false });
    const key = secretKeyOf(team.provider, (await team.admin.read()).stream.providerSigningKey);
    await write(["in the period"]);
    const to = new Date(world.now);
    await write(["the end"]);
    await write(["denied"]);
    const honest = await save({ to });
    await write(["later"]);
    const whole = await save();
    const lowerHead = (body: Buffer): Buffer => {
      const { slots, encode } = open("claim", body);
      slots.findLast(({ path }) => path.endsWith("StreamPoint.next_sequence")).falsify("older", []);
      return encode(key);
    };
    const file = resealed(framesOf(honest.file).map(([tag, body]) => [tag, tag === CLAIM ? lowerHead(body) : body]));
    expect([(await compare({ ...honest, file })).result, (await compare(whole, honest)).result]).toEqual([
      "verified",
      "verified",
    ]);
    expect(await compare(whole, { file })).toMatchObject({
      result: "violations",
      problems: [expect.stringContaining("evidence/false-claim")],
    });
  });

  test(`${kind}: without authors, false terms do not make a period before the copy verified`, async (world) => {
    const { team, write, save, compare } = await startPlant(world, { class: kind, authors: false });
    await write(["cracked valve"]);
    const to = new Date(world.now);
    await world.sleep(300_000);
    await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
    const made = await save({ to });
    const frames = framesOf(made.file);
    const terms = JSON.parse(JSON.parse(String(frames[0][1])).terms);
    for (const changed of [{ ...terms, copy: { ...terms.copy, atMs: 0 } }, { isStrict: false }, undefined]) {
      const file = resealed(withHeader(frames, { terms: JSON.stringify(changed) }));
      expect(await compare({ ...made, file })).toMatchObject({
        result: "incomplete",
        problems: [expect.stringContaining("Nothing shows that the stream existed in this period")],
      });
    }
  });
}

for (const kind of ["fast", "standard"] as const)
  test(`${kind}: a chain may change its lanes, and a gap is named between the files that have its lane`, async (world) => {
    const { team, write, save } = await startPlant(world, { class: kind });
    const files: Record<string, Made> = {};
    const both = ["pumps", "valves"];
    const year = async (): Promise<void> => {
      for (const lane of ["valves", "pumps", "valves"]) await write(["pass"], lane);
    };
    const audit = (chain: string): Promise<ExportReport> => {
      const earlier = chain.split(" ").map((name) => new File([files[name].file as Uint8Array<ArrayBuffer>], name));
      return team.node.imports.inspect.auditExport(earlier.pop(), { trust: files.both1.subject, earlier });
    };
    await year();
    files.all1 = await save({ lanes: "all", names: both });
    files.both1 = await save({ lanes: both });
    files.pumps1 = await save({ lanes: ["pumps"] });
    await year();
    files.all2 = await save({ lanes: "all", after: files.all1.file });
    files.added2 = await save({ lanes: both, after: files.pumps1.file });
    files.pumps2 = await save({ lanes: ["pumps"], after: files.both1.file });
    await year();
    files.pumps3 = await save({ lanes: ["pumps"], after: files.pumps2.file });
    files.both3 = await save({ lanes: both });
    await year();
    files.both4 = await save({ lanes: both, after: files.both3.file });

    for (const chain of ["pumps1 added2", "all1 both1 all2", "both1 all1 all2"])
      expect(await audit(chain), chain).toMatchObject({ result: "verified", problems: [] });
    expect(await audit("both1 pumps2 pumps3 both4")).toMatchObject({
      result: "incomplete",
      problems: [expect.stringMatching(/^There is a gap between "both1" and "both4"/)],
    });
  });
