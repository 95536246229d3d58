/** Exports for an outside auditor. `pkg/test/exports.test.ts` damages them. */
import { audited, CHUNK, exported, framesOf, RECORD, resealed, START, withHeader } from "../support/exports.js";
import { put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DAY_MS = 86_400_000;
const RECOMMENDED = { encrypted: true, authors: true, config: { retentionMs: Infinity } };

for (const kind of ["fast", "standard"] as const) {
  test(`${kind}: a viewer's page and the owner export the same entries, across a restart and a removal`, async (world) => {
    const team = await startTeam(world, { ...RECOMMENDED, class: kind });
    team.rights.carol = { role: "viewer", lanes: ["log", "empty"] };
    const tab = team.device("carol").open();
    const [alice, bob, carol] = await Promise.all([
      team.join("alice"),
      team.join("bob"),
      tab.imports.remuda.connect("/access"),
    ]);
    const unused = await exported(tab.imports, carol, { lanes: ["log"], allowUnused: true });
    expect(unused).toMatchObject({ result: "verified", entries: 0 });
    await put(alice, '{"pump":1}', "log");
    await put(bob, "worn seal", "log");
    await put(bob, "salaries", "private");
    await team.admin.removeMember("bob");
    team.provider.restart();
    await put(alice, "replaced", "log");
    team.provider.restart();

    const ofPage = await exported(tab.imports, carol, { lanes: ["log", "empty"], allowUnused: true });
    const ofOwner = await exported(team.server.imports, await team.admin.connect(), { lanes: ["log"] });
    expect([ofPage.result, ofOwner.result]).toEqual(["verified", "verified"]);
    expect(ofPage.list).toEqual(ofOwner.list);
    expect(ofPage.list).toMatchObject([
      { lane: "log", author: "alice", kind: "json", text: '{"pump":1}', signedAt: expect.any(String) },
      { author: "bob", kind: "text", text: "worn seal" },
      { author: "alice", text: "replaced" },
    ]);
    expect(ofPage.checked).toContainEqual(["Exported by", '"carol"']);
    expect(await refusal(exported(tab.imports, carol, { lanes: ["private"] }))).toMatch(
      "only lanes that this user may read",
    );
    expect(await exported(team.node.imports, alice, { lanes: "all" })).toMatchObject({
      result: "verified",
      entries: 4,
    });
  });

  test(`${kind}: every period has exactly its entries, and no bytes of the others`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const alice = await team.join("alice");
    const [texts, times] = [["entry 0", "entry 1", "entry 2"], [new Date(world.now)]];
    for (const [index, text] of texts.entries()) {
      await world.sleep(1_000);
      await put(alice, text, `lane ${index % 2}`);
      team.provider.restart();
      await world.sleep(1_000);
      times.push(new Date(world.now));
    }
    // One claim lists 16 lanes.
    const many = Array.from({ length: kind === "fast" ? 3 : 20 }, (_, index) => `lane ${index}`);
    times.push(new Date(world.now + DAY_MS));
    for (const lanes of [many, "all"] as const)
      for (const [first, from] of times.entries())
        for (const [end, to] of [...times.entries()].slice(first + 1)) {
          const made = await exported(team.node.imports, alice, { lanes, from, to, allowUnused: true });
          expect(made).toMatchObject({ problems: [], texts: texts.slice(first, end) });
          expect(texts.filter((text) => made.file.includes(text))).toEqual(made.texts);
          expect(Date.parse(made.period.to)).toBeLessThanOrEqual(Math.min(world.now, to.getTime()));
        }
  });

  test(`${kind}: expired entries make an export incomplete, unless they are before its period`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: DAY_MS } });
    const { imports } = team.node;
    const early = await team.join("alice");
    for (const lane of ["log", "quiet"]) await put(early, "expired", lane);
    await early.close();
    await world.skip(2 * DAY_MS);
    const [from, alice] = [new Date(world.now), await team.join("alice")];
    await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
    await put(alice, "kept", "log");
    for (const lanes of [["log"], ["quiet"], ["log", "quiet"], "all"] as const) {
      const texts = lanes[0] === "quiet" ? [] : ["kept"];
      const whole = await exported(imports, alice, { lanes });
      expect(whole).toMatchObject({ result: "incomplete", texts, problems: [expect.stringContaining("expired")] });
      expect(await exported(imports, alice, { lanes, from })).toMatchObject({ result: "verified", texts });
      const hidden = resealed(framesOf(whole.file).filter(([tag]) => tag !== START));
      expect((await audited(imports, hidden, { trust: whole.subject })).result).not.toBe("verified");
    }
  });

  test(`${kind}: an export of many pages ends where it began, while a member writes and the provider restarts`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const alice = await team.join("alice");
    await Promise.all(Array.from({ length: 24 }, () => put(alice, "x".repeat(50_000))));
    const sizes: number[] = [];
    const write = async ({ length }: Uint8Array): Promise<void> => {
      if (sizes.push(length) !== 3) return;
      await put(alice, "later");
      team.provider.restart();
    };
    const report = await team.node.imports.inspect.exportEntries(alice, { lanes: ["chat"], write });
    expect(report).toMatchObject({ result: "verified", entries: 24 });
  });

  test(`${kind}: a provider that serves an older history than it claims gets no export`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const alice = await team.join("alice");
    await put(alice, "first");
    const older = team.provider.fork();
    await put(alice, "second");
    let ranges = 0;
    world.network.wrap(team.provider.url, (inner) => ({
      ...inner,
      fetch: (request) => (request.url.includes("/range") && ++ranges > 1 ? older : inner).fetch(request),
    }));
    expect(await refusal(exported(team.node.imports, alice, { lanes: ["chat"] }))).toMatch(/^client\/history-withheld/);
  });
}

test("an export has no data key, and each of its keys opens one record", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const [{ imports }, alice] = [team.node, await team.join("alice")];
  for (const lane of ["log", "log", "private"]) await put(alice, "the same text", lane);
  const [log, all] = [
    await exported(imports, alice, { lanes: ["log"] }),
    await exported(imports, alice, { lanes: ["log", "private"] }),
  ];
  expect(alice.session.dataKeys.map(({ key }) => log.file.includes(key))).toEqual([false]);
  const results: string[] = [];
  for (const [, disclosed] of framesOf(log.file).filter(([tag]) => tag === RECORD))
    for (const index of [0, 1, 2]) {
      const frames = framesOf(all.file);
      const [, target] = frames.filter(([tag]) => tag === RECORD)[index];
      target.set(disclosed.subarray(-32), target.length - 32);
      const { problems } = await audited(imports, resealed(frames), { trust: all.subject });
      results.push(problems[0] ?? "opens");
    }
  const shut = expect.stringContaining("does not open");
  expect(results).toEqual(["opens", shut, shut, shut, "opens", shut]);
  const renamed = withHeader(framesOf(log.file), { names: { [await alice.lane("log")]: "private" } });
  expect((await audited(imports, resealed(renamed), { trust: log.subject })).problems[0]).toMatch(
    "does not have the name",
  );
});

test("attached files are included on request, and checked by digest", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const [{ imports }, alice] = [team.node, await team.join("alice")];
  const photo = await imports.files.putFile(alice, new Uint8Array(600_000).fill(7), { lane: "log", name: "pump.jpg" });
  await put(alice, JSON.stringify({ photos: [photo, photo, { hash: "no", key: "reference" }] }), "log");
  expect((await exported(imports, alice, { lanes: ["log"] })).file.length).toBeLessThan(10_000);

  const { file, subject: trust } = await exported(imports, alice, { lanes: ["log"], files: true });
  const sizes: number[] = [];
  const report = await audited(imports, file, { trust, onFile: (_, { size }) => sizes.push(size) });
  expect(report).toMatchObject({ result: "verified", files: [{ name: "pump.jpg", isVerified: true }] });
  expect(sizes).toEqual([600_000]);
  const frames = framesOf(file);
  expect((await audited(imports, resealed(frames.toSpliced(-2, 1)), { trust })).result).toBe("incomplete");
  frames.find(([tag]) => tag === CHUNK)[1][0] ^= 1;
  expect((await audited(imports, resealed(frames), { trust })).result).toBe("violations");
  await imports.files.deleteFile(alice, photo);
  expect(await exported(imports, alice, { lanes: ["log"], files: true })).toMatchObject({
    headline: expect.stringContaining("1 file erased"),
    problems: [],
  });
  await put(alice, JSON.stringify({ ...photo, hash: "ab".repeat(32), name: "lost.jpg" }), "log");
  expect((await exported(imports, alice, { lanes: ["log"], files: true })).problems).toEqual([
    expect.stringContaining("lost.jpg"),
  ]);
});

test("a document shows its text and its editors, and says when it lacks earlier edits", async (world) => {
  const team = await startTeam(world, RECOMMENDED);
  const [{ imports }, alice] = [team.node, await team.join("alice")];
  const [one, other] = [team.open(alice), team.open(team.join("bob"))];
  one.type("Check the old pump");
  await world.eventually(() => expect(other.text).toBe("Check the old pump"));
  await world.sleep(5_000);
  const from = new Date(world.now);
  other.type(" daily").doc.getText().delete(10, 4);
  await world.sleep(5_000);
  const options = { documents: ["page"], yjs: imports.Y };
  expect(await exported(imports, alice, options)).toMatchObject({
    result: "verified",
    checked: expect.arrayContaining([["Lanes", 'document "page"']]),
    documents: [{ lane: "page", text: "Check the pump daily", editors: ["alice", "bob"], isWhole: true }],
  });
  expect(await exported(imports, alice, { lanes: "all", from, yjs: imports.Y })).toMatchObject({
    headline: expect.stringContaining("1 document only in part"),
    notices: expect.arrayContaining([expect.stringContaining("names them in --documents")]),
    documents: [{ editors: ["bob"], isWhole: false }],
  });
});

test("an export refuses a selection that it cannot read", async (world) => {
  const team = await startTeam(world);
  const [alice, lanes] = [await team.join("alice"), ["log"]];
  const periods = [
    { since: new Date(1) },
    { from: "2027" },
    { to: new Date(Number.NaN) },
    { from: new Date(2), to: new Date(1) },
  ];
  for (const options of [{}, { lanes: "log" }, { lanes: [""] }, ...periods.map((period) => ({ lanes, ...period }))])
    expect(await refusal(exported(team.node.imports, alice, options))).toMatch(/^client\/invalid-argument/);
});

test("a label stands beside its author's id, and the report calls it unproven", async (world) => {
  const team = await startTeam(world, RECOMMENDED);
  const [known, other] = [await team.join("u17"), await team.join("u18")];
  for (const client of [known, other]) await put(client, "checked");
  const { list, notProven } = await exported(team.node.imports, known, {
    lanes: ["chat"],
    labels: { u17: "Ada \ud83d" },
  });
  expect(list.map(({ author, authorLabel }) => `${author} ${authorLabel}`)).toEqual([
    "u17 Ada \ufffd",
    "u18 undefined",
  ]);
  expect(notProven).toContainEqual(expect.stringContaining("display names"));
});

test("the development stream, which has no owner, is exported under its node's key", async (world) => {
  const { imports } = world.process();
  const remuda = await imports.remuda.connect(world.provider().url);
  await put(remuda, "hello");
  expect(await exported(imports, remuda, { lanes: ["chat"] })).toMatchObject({ result: "verified", texts: ["hello"] });
});
