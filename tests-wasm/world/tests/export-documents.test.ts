/** An export shows a document as its readers saw it, and names the lanes of a whole stream. */
import { audited, CHECKPOINT, exported, framesOf, PRELUDE, RECORD, resealed, withHeader } from "../support/exports.js";
import { PLAIN, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

for (const kind of [{ encrypted: true, authors: true }, PLAIN])
  test(`${JSON.stringify(kind)}: a document is whole with \`from\` and with \`after\``, async (world) => {
    const team = await startTeam(world, kind);
    const [{ imports }, alice] = [team.node, await team.join("alice")];
    const options = { documents: ["page", "quiet"], yjs: imports.Y };
    const page = team.open(alice, "page");
    await page.type("Check the pump").whenDurable();
    await team.open(alice, "quiet").type("Not edited since").whenDurable();
    await put(alice, "before the period");
    await world.sleep(5_000);
    const first = await exported(imports, alice, options);
    const from = new Date(world.now);
    await page.type(" daily").whenDurable();
    await world.sleep(5_000);
    const to = new Date(world.now);
    await page.type(" and later").whenDurable();

    const documents = [
      { lane: "page", text: "Check the pump daily", isWhole: true },
      { lane: "quiet", text: "Not edited since", isWhole: true },
    ];
    const whole = { result: "verified", texts: [" daily"], documents };
    expect(await exported(imports, alice, { ...options, from, to })).toMatchObject(whole);
    const { file, subject: trust } = await exported(imports, alice, { ...options, after: first.file, to });
    const compared = await audited(imports, file, { trust, yjs: imports.Y, earlier: first.file });
    expect(compared).toMatchObject({ ...whole, comparisons: [{ result: "continues" }] });
    const cut = first.file.subarray(0, -1);
    expect(await refusal(exported(imports, alice, { ...options, after: cut }))).toMatch("`after` must be an export");

    for (const lanes of [["chat"], "all"] as const) {
      const beside = await exported(imports, alice, { ...options, lanes, from });
      expect(beside.texts).not.toContain("before the period");
      expect(beside.result).toBe("verified");
      expect(beside.documents).toMatchObject([{ text: "Check the pump daily and later", isWhole: true }, documents[1]]);
      expect(beside.file.includes("before the period")).toBe(false);
    }
    const unnamed = await exported(imports, alice, { lanes: "all", from, yjs: imports.Y });
    expect(unnamed.headline).toMatch("only in part");

    const frames = framesOf(file);
    const prelude = frames.findIndex(([tag]) => tag === PRELUDE);
    const edits = [...frames.keys()].filter((at) => at > prelude && [RECORD, CHECKPOINT].includes(frames[at][0]));
    expect(edits.length).toBeGreaterThan(3);
    for (const from of edits)
      for (const through of edits.filter((at) => at >= from)) {
        const lacking = resealed(frames.filter((_, at) => at < from || at > through || !edits.includes(at)));
        expect((await audited(imports, lacking, { trust })).result, `without ${from} to ${through}`).toBe("violations");
      }
  });

test("with `from`, a document whose early edits have expired starts from its snapshot", async (world) => {
  const team = await startTeam(world);
  const { imports } = team.node;
  const alice = await team.join("alice");
  await team.open(alice).type("Old.").whenArchived();
  await put(alice, "no document");
  await alice.close();
  await world.skip(2 * DAY_MS);
  const bob = await team.join("bob");
  await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
  const page = team.open(bob, "page");
  await page.whenSynced;
  await page.type(" Early.").whenDurable();
  await world.sleep(5_000);
  const from = new Date(world.now);
  await page.type(" New.").whenDurable();
  const { headline, documents } = await exported(imports, bob, { documents: ["page"], from, yjs: imports.Y });
  expect(headline).toBe("Verified: 1 entry, not compared with an earlier file");
  expect(documents).toMatchObject([{ text: "Old. Early. New.", snapshot: { authorship: "unsigned" } }]);
});

for (const [pauseMinutes, between, text] of [
  [9, "an edit", "Typed. Parts."],
  [11, "an edit", "Typed."],
  [11, "a message", "Typed"],
] as const)
  test(`the parts of an edit that are ${pauseMinutes} minutes and ${between} apart count as for a reader`, async (world) => {
    const team = await startTeam(world);
    const [{ imports }, bob] = [team.node, await team.join("bob")];
    const { Y } = imports;
    const page = team.open(await team.join("alice"), "page");
    await page.type("Typed").whenDurable();
    const draft = new Y.Doc();
    draft.clientID = 2 ** 32 - 1;
    Y.applyUpdate(draft, Y.encodeStateAsUpdate(page.doc));
    draft.getText().insert(5, " Parts.");
    const update = Y.encodeStateAsUpdate(draft, Y.encodeStateVector(page.doc));
    const { document: lane } = await imports.yjs.lanesOf(bob, "page");
    const sendPart = async (index: number, bytes: Uint8Array): Promise<unknown> => {
      const payload = Uint8Array.of(1, 0, 0, 0, 7, 0, 0, 0, index, 0, 0, 0, 2, ...bytes);
      return (await bob.append({ lane, payload })).durable;
    };
    await sendPart(0, update.subarray(0, 5));
    await world.sleep(pauseMinutes * MINUTE_MS);
    await (between === "an edit" ? page.type(".").whenDurable() : put(bob, "elsewhere"));
    await world.sleep(5_000);
    await sendPart(1, update.subarray(5));
    await world.sleep(5_000);

    expect(page.text).toBe(text);
    const { documents, list } = await exported(imports, bob, { documents: ["page"], yjs: Y });
    expect(documents).toMatchObject([{ text }]);
    expect(list.some((entry) => entry.text === " Parts.")).toBe(text.includes("Parts"));
  });

test("an export of all lanes shows any number of them by name", async (world) => {
  const team = await startTeam(world, PLAIN);
  const [{ imports }, alice] = [team.node, await team.join("alice")];
  const numbered = (prefix: string): string[] => Array.from({ length: 600 }, (_, index) => `${prefix}${index}`);
  for (const lane of ["log0", "log599"]) await put(alice, "checked", lane);
  for (const name of ["page0", "page599"]) await team.open(alice, name).type(name).whenDurable();
  const options = {
    lanes: "all",
    names: numbered("log"),
    documents: numbered("page"),
    yjs: imports.Y,
    allowUnused: true,
  } as const;
  const { result, list, documents, file, subject: trust } = await exported(imports, alice, options);
  expect(result).toBe("verified");
  expect([...new Set(list.map(({ lane }) => lane))]).toEqual(["log0", "log599", "page0", "page599"]);
  expect(documents).toMatchObject(["page0", "page599"].map((name) => ({ lane: name, text: name })));

  const frames = framesOf(file);
  const { names, moreNames } = JSON.parse(String(frames[0][1]));
  expect(Object.keys(names), "release 0.7.0 refuses more").toHaveLength(512);
  const renamed = withHeader(frames, { moreNames: { ...moreNames, [Object.keys(moreNames)[0]]: "other" } });
  expect((await audited(imports, resealed(renamed), { trust })).result).toBe("violations");
  expect(await refusal(exported(imports, alice, { lanes: numbered("log") }))).toMatch("1 to 512");
  expect(await refusal(exported(imports, alice, { lanes: ["log0"], names: ["log1"] }))).toMatch('is "all"');
});

test("a document of a copy is whole in each year's export", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const { imports } = team.node;
  const options = { lanes: ["chat"], documents: ["page"], yjs: imports.Y, allowUnused: true };
  const alice = await team.join("alice");
  await team.open(alice, "page").type("Before.").whenDurable();
  await alice.close();
  await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true });
  const bob = await team.join("bob");
  const page = team.open(bob, "page");
  await page.whenSynced;
  await world.sleep(5_000);
  const first = await exported(imports, bob, options);
  await page.type(" After.").whenDurable();
  expect(await exported(imports, bob, { ...options, after: first.file })).toMatchObject({
    texts: [" After."],
    documents: [{ text: "Before. After.", isWhole: true }],
  });
});
