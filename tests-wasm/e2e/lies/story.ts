/** An ordinary story of a team, whose provider lies in the middle of it. It asserts the rules of `pkg/docs/security.md`. */
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { getRequestListener } from "@hono/node-server";
import { connect } from "remuda";
import { accessHandler, createStream, generateOwnerKeys, migrateStream, openStream } from "remuda/admin";
import { audit } from "remuda/verify";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { expect, type Programs, TOKEN } from "../support/programs.js";
import { fieldsOf } from "./layout.js";
import { Liar, type Lie } from "./liar.js";

/** Every text starts with this, and the provider must never see it. */
const SECRET = "confidential";
/** A lie may delay a step for ever. The story goes on after this long. */
const PATIENCE_MS = 4_000;
/** Only the text that is written after the removal is this long. */
const LATE_BYTES = 2_000;

export async function runStory(programs: Programs, provider: string, kind: "fast" | "standard", lie: Lie | null) {
  const liar = await new Liar(provider, lie).listen();
  programs.cleanups.push(() => liar.close());
  const state = mkdtempSync(join(programs.folder, "state"));
  const owner = { node: liar.url, token: TOKEN, keys: generateOwnerKeys(), state };
  const create = (name: string) => createStream({ ...owner, name, class: kind, encrypted: true, authors: true });
  let [admin, target] = [await create("team"), await create("successor")];
  let served = admin;

  const authorize = ({ headers }) => ({ user: headers.get("authorization").slice(7) });
  const handler = accessHandler({ stream: () => served, authorize, onError: () => undefined });
  const server = createServer(getRequestListener(handler, { overrideGlobalObjects: false }));
  programs.cleanups.push(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const ending = new AbortController();
  const clients = [];
  const joinAs = async (token: string, signal?: AbortSignal) => {
    clients.push(await programs.own(connect(url, { token, signal })));
    return clients.at(-1);
  };
  /** The model: each text's author, and which texts and edits the provider has confirmed. */
  const [authors, durable, edits] = [new Map<string, string>(), [], []];
  const write = async (client, user: string, text: string) => {
    authors.set(`${SECRET} ${text}`, user);
    await (await client.append({ lane: "chat", payload: `${SECRET} ${text}` })).durable;
    durable.push(`${SECRET} ${text}`);
  };
  const openPage = async (client) => {
    const doc = new Y.Doc();
    programs.cleanups.push(() => doc.destroy());
    const page = new RemudaProvider(client, "page", doc);
    await page.whenSynced;
    return page;
  };
  const edit = async (page, key: string) => {
    page.doc.getMap().set(key, SECRET);
    await page.whenDurable();
    edits.push(key);
  };
  const wrongNames = [];
  const read = async (client, options, isDone: (texts: string[]) => boolean) => {
    const texts = [];
    for await (const item of client.subscribe({ lanes: ["chat"], ...options })) {
      if (item.record !== "application" || !item.payload) continue;
      texts.push(new TextDecoder().decode(item.payload));
      if (item.author !== null && item.author !== authors.get(texts.at(-1))) wrongNames.push(item);
      if (isDone(texts)) break;
    }
    return texts;
  };
  /** Under a lie a step may fail or stall. Without one it must succeed. */
  const attempt = (step: Promise<unknown>) =>
    lie ? Promise.race([step.catch(() => null), sleep(PATIENCE_MS, null)]) : step;
  const isFast = kind === "fast";

  const [alice, bob] = await Promise.all([joinAs("alice"), joinAs("bob")]);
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
  served = admin = (await attempt(openStream({ ...owner, name: "team" }))) ?? admin;
  const isRemoved = await attempt(admin.removeMember("bob").then(() => true));
  const carol = await attempt(joinAs("carol", ending.signal));
  const proofs = [];
  const chat = async () => {
    await attempt(write(carol, "carol", "late".padEnd(LATE_BYTES, ".")));
    const options = { lanes: ["chat"], from: { last: 1 } };
    const stop = await carol.subscribe(options).record();
    await read(carol, options, () => true);
    await carol.subscribe(options).loadEarlier(10);
    if (!lie) expect((await audit((await stop()).file)).findings).toEqual([]);
  };
  const document = async () => {
    const [expected, page] = [[...edits], await openPage(carol)];
    await attempt(edit(page, "under the lie").then(() => page.whenArchived()));
    if ((await page.whenProven()) === "proven") proofs.push([expected, [...page.doc.getMap().keys()]]);
  };
  if (carol) await Promise.all([attempt(chat()), isFast && attempt(document())]);
  const migrate = () => migrateStream({ from: admin, to: target, redirect: () => (served = target) });
  await attempt(migrate());
  ending.abort();
  await Promise.all(clients.map((client) => client.close()));

  liar.repent();
  await expect(async () => {
    if (served !== target) await admin.removeMember("bob");
    await migrate();
  }, "the owner finishes its work once the provider is honest").toPass({ timeout: 60_000, intervals: [500] });
  await expect(joinAs("bob")).rejects.toMatchObject({ code: "client/access-denied" });
  const erin = await joinAs("erin");
  await write(erin, "erin", "last");
  const texts = await read(erin, { from: "start" }, (texts) => texts.includes(`${SECRET} last`));
  expect(texts, "the old stream is closed, so its copy has every durable text").toEqual(
    expect.arrayContaining(durable),
  );
  if (isFast) {
    const keys = [...(await openPage(erin)).doc.getMap().keys()];
    expect(keys, "the copy has every durable edit").toEqual(expect.arrayContaining(edits));
  }
  await erin.close();

  for (const [expected, keys] of proofs)
    expect(keys, "a proven document has every earlier edit").toEqual(expect.arrayContaining(expected));
  expect(wrongNames, "no text is shown under another user's name").toEqual([]);
  expect(liar.sent.filter(({ bytes }) => bytes.includes(SECRET)).length, "no plaintext leaves a client").toBe(0);
  const late = lateGenerations(liar, admin.streamId);
  if (isRemoved)
    expect(
      late.filter((it) => it <= bobsGeneration),
      "no late text uses Bob's keys",
    ).toEqual([]);
  if (!lie) expect([late.length, proofs.length]).toEqual([1, Number(isFast)]);
  return liar;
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
