/** An export has the edits and reactions of its lanes, and its audit says which entry each one changes. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Remuda } from "remuda";
import type { ExportEntry } from "remuda/inspect";
import { CLASSES, changeOf, companionOf, numbers, say } from "../support/desk.js";
import { exported } from "../support/exports.js";
import { type Made, startPlant } from "../support/plant.js";
import { PACKAGE } from "../support/scripts.js";
import { put, refusal } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const LANE = "inspections";

const row = ({ lane, author, kind, target, ignoredFor, text }: ExportEntry): string =>
  [lane, author, kind, target && `#${target.entry}`, ignoredFor ?? text].filter(Boolean).join(" ");

async function start(world: World, kind: string, more = {}) {
  const plant = await startPlant(world, { class: kind, ...more });
  const { team } = plant;
  const { imports } = team.node;
  const as = async <T>(user: string, task: (remuda: Remuda) => Promise<T>): Promise<T> => {
    const remuda = await team.join(user);
    const result = await task(remuda);
    await remuda.close();
    await world.sleep(1_000);
    return result;
  };
  /** The exporter of release 0.8.0 asked for no companion. The writer does the same for a header without an authority. */
  const saveAsBefore = async (options = {}): Promise<Made> => {
    const { stringify } = JSON;
    const withoutAuthority = { authority: undefined, isStrict: false, terms: undefined };
    // Only the header in the file has a challenge.
    const isForWriter = (value): boolean => value?.hasFiles !== undefined && !value.challenge;
    JSON.stringify = (value, ...rest) =>
      stringify(isForWriter(value) ? { ...value, ...withoutAuthority } : value, ...rest);
    return plant.save(options).finally(() => Object.assign(JSON, { stringify }));
  };
  return {
    ...plant,
    imports,
    as,
    saveAsBefore,
    post: async (text: string, lane = LANE) => (await as("ada", (ada) => say(ada, lane, text)))[0],
    edit: (position: string, text: string, lane = LANE) =>
      as("ada", async (ada) => (await changeOf(ada, lane, position)).edit(text)),
  };
}

for (const kind of CLASSES) {
  test(`${kind}: each change is an entry of its lane, and names the entry that it changes`, async (world) => {
    const { team, imports, as, post, edit, save } = await start(world, kind);
    team.rights.clerk = { lanes: [LANE, "quiet"] };
    await post("other", "quiet");
    const position = await post("pas");
    const plain = await save({ lanes: [LANE, "quiet"] });
    expect(plain.headline).toBe("Verified: 2 entries, not compared with an earlier file");
    expect(plain.notices).toHaveLength(1);

    await edit(position, "pass");
    await as("ben", async (ben) => {
      const change = await changeOf(ben, LANE, position);
      await change.react("👍");
      await change.react("👍", { isOn: false });
      const companion = companionOf(await ben.lane(LANE));
      for (const author of ["ada", "ben"])
        await put(ben, JSON.stringify({ message: { id: plain.list[1].messageId, author }, edit: "fail" }), companion);
      await put(ben, '{"edit":"fail"}', companion);
      await put(ben, "no JSON", companion);
    });
    const rows = [
      'quiet ada json "other"',
      'inspections ada json "pas"',
      'inspections ada message-edit #2 "pass"',
      "inspections ben reaction #2 👍",
      "inspections ben reaction-removed #2 👍",
      "inspections ben ignored-change #2 author",
      "inspections ben ignored-change #2 author",
      "inspections ben ignored-change format",
      "inspections ben ignored-change format",
    ];
    const made = await save({ lanes: [LANE, "quiet"] });
    expect(made.list.map(row)).toEqual(rows);
    expect(made).toMatchObject({
      headline: "Verified: 9 entries, not compared with an earlier file",
      lanes: plain.lanes,
    });
    expect(made.checked[0]).toEqual(["Lanes", '"inspections", "quiet"']);
    expect(made.notices.slice(1)).toEqual([expect.stringMatching(/^The file has 1 edit of a message\./)]);
    expect(imports.inspect.csvLine(made.list[2])).toMatch(
      /^"3","inspections","ada",.*"message-edit of entry 2","""pass"""/,
    );
    expect(imports.inspect.csvLine(made.list[5])).toContain('"ignored-change of entry 2"');
    writeFileSync(join(world.folder, "chat.export"), made.file);
    const args = [join(PACKAGE, "bin/remuda.mjs"), "audit", "chat.export"];
    expect(String(spawnSync(process.execPath, args, { cwd: world.folder }).stdout)).toMatch(
      /entry 3 in "inspections", by "ada".*, message-edit of entry 2\n/,
    );

    const all = (names: string[]) => as("auditor", (auditor) => exported(imports, auditor, { lanes: "all", names }));
    expect((await all([LANE, "quiet"])).list.map(row)).toEqual(rows);
    const unnamed = await all([]);
    expect(new Set(unnamed.list.slice(1).map(({ lane }) => lane))).toEqual(new Set([plain.lanes[0]]));
  });

  test(`${kind}: a file without the companion never passes for the whole chat`, async (world) => {
    const { post, edit, saveAsBefore } = await start(world, kind);
    const position = await post("pas");
    const before = await saveAsBefore();
    await edit(position, "pass");
    const after = await saveAsBefore();
    expect(after.texts).toEqual(['"pas"']);
    expect(before.result).toBe("verified");
    if (kind === "standard")
      return expect(after.notices.join()).toMatch('whether messages in "inspections" were edited');
    expect(before.notices).toHaveLength(1);
    expect(after.headline).toBe("Incomplete: this export lacks edits or reactions");
    expect(after.problems).toEqual([expect.stringContaining('in "inspections"')]);
  });

  test(`${kind}: 512 lanes fit one export, and a lane with changes counts twice`, async (world) => {
    const { post, edit, save } = await start(world, kind);
    const position = await post("pas");
    const lanes = [...numbers(1, 511).map((number) => `log ${number}`), LANE];
    expect(await save({ lanes, allowUnused: true })).toMatchObject({ result: "verified", entries: 1 });
    await edit(position, "pass");
    expect(await refusal(save({ lanes, allowUnused: true }))).toMatch(/invalid-argument.*counts twice/);
    const made = await save({ lanes: lanes.slice(1), allowUnused: true });
    expect(made.headline).toMatch(/^Verified: 2 entries, 510 lanes never used,/);
  });

  test(`${kind}: a chain stays whole from a file of 0.8.0 through the first edit, and shows a gap`, async (world) => {
    const { post, edit, save, saveAsBefore, compare } = await start(world, kind);
    const position = await post("pas");
    const whole = /^Verified: \w+ entr\w+, unchanged since [^,]*(, in a chain of \d exports)?$/;
    for (const first of [await saveAsBefore(), await save()]) {
      const unedited = await save({ after: first.file });
      expect((await compare(unedited, first)).headline).toMatch(whole);
    }
    const firsts = [await saveAsBefore(), await save()];
    await edit(position, "pass");
    const editedAt = new Date(world.now);
    await world.sleep(1_000);
    await edit(position, "passed");
    for (const first of firsts) {
      const second = await save({ after: first.file });
      expect(second.list.map(row)).toEqual(
        ["pass", "passed"].map((it) => `inspections ada message-edit #null "${it}"`),
      );
      expect(second.notices.join()).not.toMatch(/no entry|never/);
      const third = await save({ after: second.file });
      expect((await compare(second, first)).headline).toMatch(whole);
      expect((await compare(third, first, second)).headline).toMatch(whole);
      expect((await compare(await save(), first)).headline).toMatch(whole);
    }
    const late = await compare(await save({ from: editedAt }), firsts[1]);
    expect(late.headline).toMatch(/^Incomplete: there is a gap/);
  });

  test(`${kind}: an erased edit and its erasure have the name of their lane`, async (world) => {
    const { team, post, edit, save, compare } = await start(world, kind);
    const position = await post("pas");
    await edit(position, "pass");
    const before = await save();
    await team.admin.erase(position);
    const report = await compare(await save(), before);
    expect(report.result).toBe("verified");
    expect(report.list.map(row)).toEqual(Array(2).fill("inspections erased"));
    expect(report.comparisons[0].erased.map(row)).toEqual(before.list.map(row));
    for (const sentence of report.erasures) expect(sentence).toContain('in "inspections"');
  });

  test(`${kind}: a copy is compared with the changes of its original`, async (world) => {
    const { team, post, edit, save, saveAsBefore, compare, as, imports } = await start(world, kind);
    const { admin } = team.server.imports;
    const saveAll = () => as("auditor", (auditor) => exported(imports, auditor, { lanes: "all" }));
    const position = await post("pas");
    const unedited = [await saveAsBefore(), await save()];
    const backup = team.provider.folder.copy();
    const rows = new Map(team.owner.state.rows);
    await edit(position, "pass");
    const [named, all] = [await save(), await saveAll()];

    const to = await admin.createStream({ ...team.owner, name: "next", class: kind, encrypted: true, authors: true });
    await admin.migrateStream({ from: team.admin, to, redirect: (it) => Object.assign(team, { admin: it }) });
    const copy = await save({ after: named.file });
    expect(copy.list.map(row)).toEqual(named.list.map(row));
    for (const [later, earlier] of [...[named, ...unedited].map((it) => [copy, it]), [await saveAll(), all]])
      expect((await compare(later, earlier)).comparisons).toMatchObject([{ result: "continues", isPartial: false }]);

    team.provider.restart(backup);
    team.owner.state.rows = rows;
    team.admin = (await admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
    const recovered = await save();
    expect((await compare(recovered, unedited[1])).result).toBe("verified");
    const lost = await compare(recovered, named);
    expect(lost.comparisons).toMatchObject([{ result: "differs", earlierEntry: 2 }]);
    expect(lost.problems[0]).toContain('a change of a message in "inspections"');
  });
}

test("the expired records of other lanes leave a standard lane's export whole", async (world) => {
  const { post, save } = await start(world, "standard", { config: { retentionMs: 3_600_000 } });
  await post("old", "other");
  await world.sleep(3 * 3_600_000);
  await post("new");
  expect(await save()).toMatchObject({ result: "verified", texts: ['"new"'] });
});
