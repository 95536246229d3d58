/** A provider that leaves records out: in a backward page, at the start of a lane, or behind a floor. */
import { fieldsOf, integer } from "../lies/layout.js";
import { follow, put, refusal, startTeam } from "../support/team.js";
import { expect, test } from "../support/test.js";

const DAY_MS = 86_400_000;
const PREDECESSOR = 6;
const END_OFFSET = 26;
const UNEXPLAINED = "client/unexplained-gap";

/** `page` changes the entries of each range page by its `end`, and `frame` says whether a record's frame passes. */
function startLying(world, { provider }) {
  const lies = { page: null, frame: null };
  world.network.wrap(provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      if (!lies.page || !request.url.includes("/range") || !response.ok) return response;
      const body = Buffer.from(await response.arrayBuffer());
      const { start, elements } = fieldsOf("RangePage", body).find(({ path }) => path === "RangePage.entries");
      const honest = elements.map((from, index) => body.subarray(from, elements[index + 1]));
      const entries = lies.page(honest, body.subarray(END_OFFSET, start));
      return new Response(Buffer.concat([body.subarray(0, start), integer(entries.length, 4), ...entries]));
    },
    socket(request, client, from) {
      const isRecord = (frame: Buffer) =>
        frame[0] === 1 &&
        fieldsOf("ServerMessage", frame.subarray(1)).some(({ path }) => path === "RecordDelivery.payload");
      const send = (bytes: Uint8Array) => {
        const frame = Buffer.from(bytes);
        if (!lies.frame || !isRecord(frame) || lies.frame(frame)) client.send(bytes);
      };
      return server.socket(request, { send, close: (code) => client.close(code) }, from);
    },
  }));
  return lies;
}

async function read(client, options = {}) {
  const view = { shown: [], skipped: [], failures: [], error: null, chat: null };
  client.addEventListener("failure", ({ detail }) => view.failures.push(detail.failure.code));
  view.chat = await client.messages("chat", { onSkip: ({ reason }) => view.skipped.push(reason), ...options });
  const run = async () => {
    for await (const { data } of view.chat) view.shown.push(data);
  };
  run().catch((error) => Object.assign(view, { error }));
  return view;
}

async function write(client, ...numbers: number[]) {
  for (const number of numbers) await put(client, `${number}`);
}

/** Makes the provider prune everything. An owner with another state stands for its dishonest operator. */
async function prune(world, team, admin?) {
  const { deliveryClass } = (await team.admin.read()).stream;
  const by =
    admin ?? (await team.server.imports.admin.createStream({ ...team.owner, class: deliveryClass, state: undefined }));
  await by.configure({ retentionMs: 60_000, idempotencyHorizonMs: 60_000 });
  await world.sleep(180_000);
  await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
}

/** Removes what a release did not store in the owner's state, and starts the owner again. */
async function upgrade(team, ...fields: string[]) {
  const { rows } = team.owner.state;
  for (const [key, text] of rows) {
    if (!text.includes('"expiry"')) continue;
    const state = JSON.parse(text);
    for (const field of ["expiry", "declared", ...fields]) delete state[field];
    rows.set(key, JSON.stringify(state));
  }
  team.admin = await team.server.imports.admin.openStream(team.owner);
}

/** A release kept no receipt of an expired record, so its floor stands for that receipt. */
const undated = (entries: Buffer[], end: Buffer): Buffer[] =>
  end[0] === 3 ? [...entries.slice(0, -1), Buffer.concat([Buffer.of(PREDECESSOR), end.subarray(1)])] : entries;

/** Every ordered choice of distinct entries. */
const arrangements = (all: number[]): number[][] => [
  [],
  ...all.flatMap((first) => arrangements(all.filter((it) => it !== first)).map((rest) => [first, ...rest])),
];

for (const kind of ["fast", "standard"] as const) {
  test(`no arrangement of a backward page leaves a hole in a ${kind} chat`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const lies = startLying(world, team);
    await write(await team.join("writer"), 0, 1, 2, 3, 4);
    const reader = await team.join("reader");
    const count = kind === "fast" ? 2 : 3;
    const outcomes = new Set();
    for (const order of arrangements([0, 1, 2, 3])) {
      const chat = await reader.messages<number>("chat", { from: { last: 1 } });
      for await (const _ of chat) break;
      lies.page = (entries) => {
        expect(entries).toHaveLength(4);
        lies.page = null;
        return order.map((index) => entries[index]);
      };
      const earlier = await chat.loadEarlier(count).then(
        (messages) => messages.map(({ data }) => data),
        ({ code }) => void expect(code).toMatch(/^(verify|protocol)\/|unexplained-gap/),
      );
      if (earlier) expect(earlier, `${order}`).toEqual([0, 1, 2, 3].slice(4 - earlier.length));
      outcomes.add(earlier?.length);
      await world.sleep(100);
      await chat.subscription.remove();
    }
    expect(outcomes).toContain(count).toContain(undefined);
    // Only a standard stream's receipts show that an empty page is false.
    if (kind === "standard") expect(outcomes).not.toContain(0);
  });

  for (const retentionMs of [Infinity, DAY_MS])
    test(`a floor fails a ${kind} chat that keeps records for ${retentionMs} ms`, async (world) => {
      const team = await startTeam(world, { class: kind, config: { retentionMs } });
      const writer = await team.join("writer");
      await write(writer, 0, 1);
      await prune(world, team);
      await write(writer, 2);
      const view = await read(await team.join("reader"));
      await world.eventually(() => expect(view.error).toMatchObject({ code: UNEXPLAINED }));
      expect(view).toMatchObject({ shown: [], skipped: [], failures: [UNEXPLAINED] });
      expect(view.error.evidence.length).toBeGreaterThan(0);

      await view.chat.subscription.acceptGap();
      for await (const { data } of view.chat) if (data === 2) break;
      expect(view.skipped).toEqual(["gap"]);
    });

  test(`a floor over a young record fails a ${kind} chat that is older than its retention`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: DAY_MS } });
    await world.skip(2 * DAY_MS);
    const [writer, reader] = await Promise.all([team.join("writer"), team.join("reader")]);
    await write(writer, 0);
    for await (const _ of await reader.messages("chat")) break;
    await world.sleep(1_000);
    await write(writer, 1);
    await prune(world, team);
    const view = await read(reader);
    await world.eventually(() => expect(view.error).toMatchObject({ code: UNEXPLAINED }));
  });

  for (const hidesReceipt of [false, true])
    test(`a newcomer to an old ${kind} chat refuses an early floor ${hidesReceipt ? "without" : "with"} its receipt`, async (world) => {
      const team = await startTeam(world, { class: kind, config: { retentionMs: DAY_MS } });
      const lies = startLying(world, team);
      await world.skip(2 * DAY_MS);
      await write(await team.join("writer"), 0);
      await prune(world, team);
      if (hidesReceipt) lies.page = (entries) => entries.filter(([tag]) => tag !== PREDECESSOR);
      const view = await read(await team.join("reader"));
      await world.eventually(() => expect(view.error).toMatchObject({ code: UNEXPLAINED }));
    });

  for (const lacking of [[], ["config"]])
    test(`an upgraded ${kind} chat accepts its earlier floor, and no early one${lacking[0] ? " without a stored retention" : ""}`, async (world) => {
      const team = await startTeam(world, { class: kind, config: { retentionMs: Infinity } });
      await write(await team.join("writer"), 0);
      await prune(world, team, team.admin);
      await team.admin.configure({ retentionMs: Infinity });
      await world.skip(600_000);
      await write(await team.join("writer"), 1);
      await upgrade(team, ...lacking);
      const first = await read(await team.join("first"));
      await world.eventually(() => expect(first).toMatchObject({ shown: [1], skipped: ["gap"], failures: [] }));
      // The provider now deletes a record from before the upgrade.
      await prune(world, team);
      const second = await read(await team.join("second"));
      await world.eventually(() => expect(second.error).toMatchObject({ code: UNEXPLAINED }));
    });

  test(`a ${kind} stream that names its provider has dated floors`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const { provider } = (await team.admin.read()).stream;
    const options = { name: "named", class: kind, provider, config: { retentionMs: DAY_MS } };
    team.admin = await team.server.imports.admin.createStream(Object.assign(team.owner, options));
    await world.skip(2 * DAY_MS);
    await write(await team.join("writer"), 0);
    await prune(world, team);
    const view = await read(await team.join("reader"));
    await world.eventually(() => expect(view.error).toMatchObject({ code: UNEXPLAINED }));
  });

  for (const later of [0, 3])
    for (const reloads of [false, true])
      test(`${reloads ? "a reloaded" : "an open"} ${kind} chat convicts a restored provider that has ${later} new records`, async (world) => {
        const team = await startTeam(world, { class: kind });
        const [writer, device] = [await team.join("writer"), team.device("reader")];
        await write(writer, 0);
        await team.provider.stop();
        const backup = team.provider.folder.copy();
        team.provider.start();
        const tab = device.open();
        let view = await read(await tab.imports.remuda.connect(team.url));
        await write(writer, 1, 2);
        await world.eventually(() => expect(view.shown).toEqual([0, 1, 2]));
        await writer.close();
        if (reloads) await tab.close();
        device.setOnline(false);
        team.provider.restart(backup);
        const other = await team.join("other");
        for (let count = 0; count < later; count++) await put(other, "new", "elsewhere");
        device.setOnline(true);
        if (reloads) view = await read(await device.open().imports.remuda.connect(team.url));
        await world.eventually(() => expect(view.error?.evidence).toBeDefined());
        const { blame } = await team.node.imports.verify.audit(Uint8Array.from(view.error.evidence));
        expect([...blame.contradictions, ...blame.signed]).not.toEqual([]);
        const kept = await (await device.open().imports.remuda.connect(team.url)).evidence();
        expect(kept.map(({ code }) => code)).toContain(view.error.code);
      });

  test(`records that have really expired are a gap to new and returning readers of a ${kind} chat`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: DAY_MS } });
    const device = team.device("reader");
    await write(await team.join("writer"), 0);
    const tab = device.open();
    const first = await read(await tab.imports.remuda.connect(team.url));
    await world.eventually(() => expect(first.shown).toEqual([0]));
    await tab.close();
    await write(await team.join("writer"), 1);
    await world.skip(2 * DAY_MS);
    await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
    await write(await team.join("writer"), 2);
    const views = [
      await read(await team.join("newcomer")),
      await read(await device.open().imports.remuda.connect(team.url)),
    ];
    await world.eventually(() => expect(views.map(({ shown }) => shown)).toEqual([[2], [0, 2]]));
    for (const view of views) expect(view).toMatchObject({ skipped: ["gap"], error: null });
  });

  test(`a migration of a ${kind} stream stops at an early floor, and leaves the original open`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: Infinity } });
    const { cancelMigration, createStream, migrateStream } = team.server.imports.admin;
    await write(await team.join("writer"), 0);
    await prune(world, team);
    const to = await createStream({ ...team.owner, class: kind, name: "next" });
    const redirects = [];
    const migration = migrateStream({ from: team.admin, to, redirect: () => redirects.push(to) });
    expect([await refusal(migration), redirects]).toEqual([expect.stringContaining(UNEXPLAINED), []]);
    await cancelMigration(team.admin);
    await write(await team.join("writer"), 1);
  });

  test(`a link that breaks just after a reload of a ${kind} chat has evidence`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const lies = startLying(world, team);
    const [writer, device] = [await team.join("writer"), team.device("reader")];
    await write(writer, 0);
    const tab = device.open();
    const before = await read(await tab.imports.remuda.connect(team.url));
    await world.eventually(() => expect(before.shown).toEqual([0]));
    await tab.close();
    await write(writer, 1, 2);
    // A fast stream has a record and a checkpoint for each message.
    lies.page = (entries) => entries.slice(kind === "fast" ? 2 : 1);
    const reader = await device.open().imports.remuda.connect(team.url);
    const view = await read(reader);
    await world.eventually(() => expect(view.error?.code).toMatch(/^(verify|protocol)\//));
    const [{ code, evidence }] = await reader.evidence();
    const report = await team.node.imports.verify.audit(Uint8Array.from(evidence));
    expect([code, ...report.findings.map((finding) => finding.code)]).toEqual([view.error.code, view.error.code]);
  });

  test(`an open ${kind} client learns that the owner has shortened the retention meanwhile`, async (world) => {
    const team = await startTeam(world, { class: kind, config: { retentionMs: Infinity } });
    const [writer, reader, pager] = await Promise.all(["writer", "reader", "pager"].map((user) => team.join(user)));
    await write(writer, 0);
    await prune(world, team, team.admin);
    await team.admin.configure({ retentionMs: Infinity });
    await write(writer, 1);
    const [view, latest] = [await read(reader), await read(pager, { from: { last: 1 } })];
    await world.eventually(() => expect([view.shown, latest.shown]).toEqual([[1], [1]]));
    expect(view).toMatchObject({ skipped: ["gap"], failures: [], error: null });
    expect(await latest.chat.loadEarlier()).toEqual([]);
  });

  test(`the evidence of a record that is withheld from a ${kind} chat survives a reload`, async (world) => {
    const team = await startTeam(world, { class: kind });
    const lies = startLying(world, team);
    const [writer, device] = [await team.join("writer"), team.device("reader")];
    await write(writer, 0);
    let tab = device.open();
    const view = await read(await tab.imports.remuda.connect(team.url));
    await world.eventually(() => expect(view.shown).toEqual([0]));
    await view.chat.subscription.caughtUp();
    lies.frame = (frame) => !frame.includes("12345");
    await Promise.all([12345, 2].map((number) => writer.append({ lane: "chat", payload: `${number}` })));
    const code = kind === "fast" ? "verify/lane-count" : "verify/lane-chain";
    await world.eventually(() => expect(view.error).toMatchObject({ code }));
    await world.sleep(100);

    lies.frame = null;
    tab = await tab.reload();
    const kept = await (await tab.imports.remuda.connect(team.url)).evidence();
    expect(kept.map((failure) => failure.code)).toEqual([code]);
    expect([...kept[0].evidence]).toEqual([...view.error.evidence]);
    const report = await team.node.imports.verify.audit(Uint8Array.from(kept[0].evidence));
    expect(report.findings.map((finding) => finding.code)).toEqual([code]);
    expect(report.signatures).toBeGreaterThan(0);

    await tab.imports.remuda.signOut();
    expect(await (await tab.imports.remuda.connect(team.url)).evidence()).toEqual([]);
  });
}

test("only a floor from before the upgrade may lack its receipt", async (world) => {
  const team = await startTeam(world, { class: "standard", config: { retentionMs: DAY_MS } });
  const lies = startLying(world, team);
  const expire = async (number: number) => {
    await write(await team.join("writer"), number);
    await world.skip(2 * DAY_MS);
    await world.eventually(async () => expect((await team.admin.usage()).recordBytes).toBe(0));
  };
  const outcome = async () => {
    const view = await read(await team.join("reader"));
    await world.eventually(() => expect(view.error ?? view.skipped[0]).toBeDefined());
    return view.error?.code ?? view.skipped[0];
  };
  lies.page = undated;
  await expire(0);
  expect(await outcome()).toBe(UNEXPLAINED);
  await upgrade(team);
  expect(await outcome()).toBe("gap");
  await expire(1);
  expect(await outcome()).toBe(UNEXPLAINED);
});

test("deleting a document leaves no gap in a chat", async (world) => {
  const team = await startTeam(world);
  const [writer, reader] = await Promise.all([team.join("writer"), team.join("reader")]);
  await write(writer, 0);
  await team.open(writer, "plan").type("A plan").whenArchived();
  await team.admin.deleteDocument("plan", { now: true });
  await write(writer, 1);
  const view = await read(reader);
  await world.eventually(() => expect(view).toMatchObject({ shown: [0, 1], skipped: [], failures: [] }));
});

for (const from of ["start", "now", { last: 5 }])
  test(`the first record of an empty lane must be its first, from ${JSON.stringify(from)}`, async (world) => {
    const team = await startTeam(world, { class: "standard" });
    const lies = startLying(world, team);
    const writer = await team.join("writer");
    await put(writer, "elsewhere", "other");
    const view = await read(await team.join("reader"), { from });
    await view.chat.subscription.caughtUp();
    lies.frame = (frame) => frame.includes("54321");
    await write(writer, 0, 54321);
    await world.eventually(() => expect(view.error).toMatchObject({ code: "verify/lane-chain" }));
    expect(view.shown).toEqual([]);
  });

for (const [start, from] of Object.entries({ now: "now", last: { last: 1 }, floor: "start" }))
  for (const lane of ["used", "expired", "empty"])
    test(`a reader of several lanes from ${start} joins the next record of the ${lane} one`, async (world) => {
      const team = await startTeam(world, { class: "standard" });
      const lies = startLying(world, team);
      const writer = await team.join("writer");
      await put(writer, "old", "expired");
      await prune(world, team, team.admin);
      await team.admin.configure({ retentionMs: DAY_MS });
      await world.sleep(600_000);
      for (const name of ["used", "chat"]) await put(writer, "old", name);
      const options = { lanes: ["chat", "used", "expired", "empty"], from, onGap: "accept" };
      const join = async (user: string) => {
        const client = await team.join(user);
        const view = follow(client, "", options);
        await world.sleep(1_000);
        return { client, ...view };
      };
      const honest = await join("honest");
      await put(writer, "new", lane === "used" ? "empty" : "used");
      await world.eventually(() => expect(honest.texts.at(-1)).toBe("new"));
      await put(writer, "newer", lane === "expired" ? "empty" : "expired");
      await world.eventually(() => expect(honest.texts.at(-1)).toBe("newer"));
      await honest.client.close();
      await put(writer, "latest", "chat");
      const deceived = await join("deceived");
      lies.frame = (frame) => !frame.includes("hidden");
      for (const text of ["hidden", "shown"]) await put(writer, text, lane);
      expect(await deceived.ended).toBe("verify/lane-chain");
      expect(deceived.texts).not.toContain("shown");
    });

test("a replay that starts late without a floor begins with a gap, also without the owner's facts", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const lies = startLying(world, team);
  await write(await team.join("writer"), 54321, 1, 2);
  world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      request.url.includes("/range") ? new Response(null, { status: 404 }) : server.fetch(request, from),
  }));
  world.network.wrap(team.url, (server) => ({
    async fetch(request, from) {
      const { facts: _, ...answer } = await (await server.fetch(request, from)).json();
      return Response.json(answer);
    },
  }));
  lies.frame = (frame) => !frame.includes("54321");
  const view = await read(await team.join("reader"));
  await world.eventually(() => expect(view).toMatchObject({ shown: [1, 2], skipped: ["gap"] }));
});

test("a page cannot drop the start of a lane, alone or among others", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const lies = startLying(world, team);
  const writer = await team.join("writer");
  for (const lane of ["other", "first", "chat"]) await put(writer, "0", lane);
  await write(writer, 1);
  lies.page = (entries) => entries.toSpliced(-2, 1);
  for (const lanes of [["chat"], ["first", "chat"]]) {
    const subscription = (await team.join("reader")).subscribe({ lanes });
    expect(await refusal(subscription.caughtUp())).toMatch(/^verify\/lane-chain/);
  }
});

test("a reader of an empty lane gets the records that were written while it was disconnected", async (world) => {
  const team = await startTeam(world, { class: "standard" });
  const { imports, link } = world.process("reader");
  const view = await read(await imports.remuda.connect(team.url, { token: "reader" }), { from: "now" });
  await view.chat.subscription.caughtUp();
  link.cut();
  await write(await team.join("writer"), 0, 1);
  link.restore();
  await world.eventually(() => expect(view.shown).toEqual([0, 1]));
});
