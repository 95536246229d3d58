/** A provider with two tenants of the starter's settings and the same content. Only `aged` has typing in between. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import { type AccessOptions, connect, type MessagesOptions, type Remuda } from "remuda";
import { accessHandler, generateOwnerKeys, streamSet } from "remuda/admin";
import { lanesOf, RemudaProvider } from "remuda/yjs";
import sirv from "sirv";
import * as Y from "yjs";
import { Line } from "./line.js";
import { PAGES } from "./pages.js";
import { freePort } from "./ports.js";
import { PRODUCTION, type Programs, TOKEN } from "./programs.js";

/** The number of documents, and of logs. */
export const LANES = 200;
export const NOTES = "Opening hours: 9 to 5";
export const CHAT_MESSAGES = 50;
export const LATEST = { from: { last: CHAT_MESSAGES } };
export const OLD_MESSAGES = 5;
/** A device shows this many logs when the tenant has half its age. */
export const SHOWN_LOGS = LANES / 2;
/** A typist moves to another document after this many keystrokes. */
const KEYSTROKES = 50;
/** One record for each batch stands for keystrokes that are 100 ms apart. */
const SETTINGS = { encrypted: true, authors: true, config: { retentionMs: Infinity, fastBatchMaxRecords: 1 } };

export type Site = Awaited<ReturnType<typeof startSite>>;

/** With `REMUDA_AGED_FOLDER`, each age is built once and kept there. */
export async function startAged(programs: Programs, batches: number): Promise<Site> {
  const kept = process.env.REMUDA_AGED_FOLDER && join(process.env.REMUDA_AGED_FOLDER, String(batches));
  if (kept && existsSync(kept)) {
    cpSync(kept, programs.folder, { recursive: true });
    return startSite(programs);
  }
  writeFileSync(join(programs.folder, "keys.json"), JSON.stringify(generateOwnerKeys()));
  const site = await startSite(programs);
  await Promise.all([fill(site, "new", 0), fill(site, "aged", batches)]);
  await site.host.end("SIGTERM");
  if (kept) cpSync(programs.folder, kept, { recursive: true });
  await site.host.start();
  return site;
}

async function startSite(programs: Programs) {
  const server = createServer().listen(0, "127.0.0.1");
  programs.cleanups.push(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const address = `127.0.0.1:${await freePort()}`;
  const line = await programs.own(Line.open(`http://${address}`));
  const flags = ["--listen", address, "--url", line.url, "--origin", url, "--requests-per-second", "100000"];
  const host = await programs.start([PRODUCTION, "--data", "data", ...flags]);
  const keys = JSON.parse(readFileSync(join(programs.folder, "keys.json"), "utf8"));
  const owner = { node: line.url, token: TOKEN, keys, state: join(programs.folder, "state") };
  const streams = streamSet({ ...owner, ...SETTINGS });
  const authorize = ({ headers }: Request) => ({ user: headers.get("authorization")?.slice(7) ?? "visitor" });
  const handlers = {
    "/new": accessHandler({ authorize, stream: () => streams.get("new") }),
    "/aged": accessHandler({ authorize, stream: () => streams.get("aged") }),
    "/unread": streams.unreadHandler({ authorize }),
  };
  const pages = sirv(PAGES);
  server.on("request", (request, response) => {
    const handler = handlers[request.url.split("?")[0]];
    const listener = handler ? getRequestListener(handler, { overrideGlobalObjects: false }) : pages;
    void listener(request, response);
  });
  const open = (tenant: string, options: AccessOptions): Promise<Remuda> => connect(`${url}/${tenant}`, options);
  /** Runs `task` on the device of a user. The device keeps its data. */
  const visit = async (tenant: string, user: string, task: (remuda: Remuda) => Promise<unknown>): Promise<void> => {
    const remuda = await open(tenant, { token: user, storage: { path: join(programs.folder, `${tenant}-${user}`) } });
    await task(remuda).finally(() => remuda.close());
  };
  return { url, line, host, owner, streams, open, visit };
}

/** Reads a lane until it has shown `text` and has caught up. */
export async function readUntil(
  remuda: Remuda,
  lane: string,
  text: string,
  options?: MessagesOptions<string>,
): Promise<void> {
  const messages = await remuda.messages(lane, options);
  for await (const { data } of messages) {
    if (data !== text) continue;
    await messages.subscription.caughtUp();
    return;
  }
}

/** Opens the first logs together, as a page that lists its chats. */
export async function showLogs(remuda: Remuda): Promise<void> {
  await Promise.all(
    Array.from({ length: SHOWN_LOGS }, (_, number) => readUntil(remuda, `log ${number}`, "entry", LATEST)),
  );
}

async function fill(site: Site, tenant: string, batches: number): Promise<void> {
  const author = await site.open(tenant, { token: "author" });
  const notes = new RemudaProvider(author, "notes", new Y.Doc());
  await notes.whenSynced;
  notes.doc.getText().insert(0, NOTES);
  await notes.whenArchived();
  notes.doc.destroy();
  await (await (await author.messages("quiet chat")).append("old")).durable;
  for (let number = 1; number <= OLD_MESSAGES; number++)
    await (await (await author.messages("old chat")).append(`message ${number}`)).durable;
  await author.close();
  await site.visit(tenant, "prover", (remuda) => readUntil(remuda, "quiet chat", "old", LATEST));

  // `send` follows no lane, so the typist does not verify its own batches.
  const typist = await site.open(tenant, { token: "typist" });
  // One member may create 256 lanes a minute.
  const clerk = await site.open(tenant, { token: "clerk" });
  const say = (lane: string, text: string) => clerk.send({ lane, payload: JSON.stringify(text) });
  const documents: ((keystrokes: number) => Promise<unknown>)[] = [];
  for (let number = 0; number < LANES; number++) documents.push(await createDocument(typist, `page ${number}`));
  let bursts = 0;
  for (let number = 0; number < LANES; number++) {
    for (; bursts * KEYSTROKES < (batches * (number + 1)) / LANES; bursts++)
      await documents[bursts % LANES](KEYSTROKES);
    await say(`log ${number}`, "entry");
    if (number % (LANES / CHAT_MESSAGES) === 0) await say("chat", `message ${number}`);
    // Members come and go, and each access request extends the owner's summary.
    if (number % 10 === 9) await (await site.open(tenant, { token: "passer" })).close();
    if (number + 1 === SHOWN_LOGS) await site.visit(tenant, "returner", showLogs);
  }
  await (await (await typist.messages("quiet chat")).append("new")).durable;
  await Promise.all([typist.close(), clerk.close()]);
}

/** Returns a function that types in the document, with one record for each keystroke. */
async function createDocument(typist: Remuda, name: string): Promise<(keystrokes: number) => Promise<unknown>> {
  const { document: lane } = await lanesOf(typist, name);
  await typist.createLane({ laneNonce: createHash("sha256").update(`remuda/yjs/document/${name}`).digest("hex") });
  const doc = new Y.Doc();
  const sent: Promise<unknown>[] = [];
  doc.on("update", (update: Uint8Array) => sent.push(typist.send({ lane, payload: Uint8Array.of(0, ...update) })));
  return (keystrokes) => {
    for (let key = 0; key < keystrokes; key++) doc.getText().insert(doc.getText().length, "k");
    return Promise.all(sent.splice(0));
  };
}
