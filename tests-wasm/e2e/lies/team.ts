/** The set-up, the model and the rules that all stories share. The rules are those of `pkg/docs/security.md`. */
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { getRequestListener } from "@hono/node-server";
import { connect } from "remuda";
import { accessHandler, createStream, generateOwnerKeys } from "remuda/admin";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { expect, type Programs, TOKEN } from "../support/programs.js";
import { Liar, type Lie } from "./liar.js";
import type { Provider } from "./provider.js";

/** Every text starts with this, and the provider must never see it. */
export const SECRET = "confidential";
/** A lie may delay a step for ever. The story goes on after this long. */
const PATIENCE_MS = 4_000;

export const textOf = ({ payload }) => new TextDecoder().decode(payload);

export async function startTeam(programs: Programs, provider: Provider, kind: "fast" | "standard", lie: Lie | null) {
  const liar = await new Liar(provider.url, lie, provider.key).listen();
  programs.cleanups.push(() => liar.close());
  const state = mkdtempSync(join(programs.folder, "state"));
  const owner = { node: liar.url, token: TOKEN, keys: generateOwnerKeys(), state };
  const create = (name: string) => createStream({ ...owner, name, class: kind, encrypted: true, authors: true });

  const authorize = ({ headers }) => ({ user: headers.get("authorization").slice(7), ...team.rights });
  const handler = accessHandler({ stream: () => team.served, authorize, onError: () => undefined });
  const server = createServer(getRequestListener(handler, { overrideGlobalObjects: false }));
  programs.cleanups.push(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const ending = new AbortController();
  const clients = [];
  const authors = new Map<string, string>();
  const wrongNames = [];
  const team = {
    liar,
    owner,
    create,
    /** The stream that the access endpoint serves. */
    served: await create("team"),
    /** What `authorize` adds to the defaults. */
    rights: {},
    /** The owner's results and errors, for the message of a failure. */
    notes: [] as string[],
    /** Aborts when the lie ends. */
    signal: ending.signal,
    /** The texts of the chat and the edits that the provider has confirmed. */
    durable: [] as string[],
    edits: [] as string[],
    async join(token: string, signal?: AbortSignal) {
      clients.push(await programs.own(connect(url, { token, signal })));
      return clients.at(-1);
    },
    async write(client, user: string, text: string, lane = "chat") {
      authors.set(`${SECRET} ${text}`, user);
      await (await client.append({ lane, payload: `${SECRET} ${text}` })).durable;
      if (lane === "chat") team.durable.push(`${SECRET} ${text}`);
    },
    /** Returns the text of a record, and notes a wrong author. */
    check(record) {
      if (record.author !== null && record.author !== authors.get(textOf(record))) wrongNames.push(record);
      return textOf(record);
    },
    async read(client, options, isDone: (texts: string[]) => boolean) {
      const texts = [];
      for await (const item of client.subscribe({ lanes: ["chat"], ...options })) {
        if (item.record !== "application") continue;
        texts.push(item.payload ? team.check(item) : `record ${item.sequence}: ${item.sealed}`);
        if (isDone(texts)) break;
      }
      return texts;
    },
    async openPage(client) {
      const doc = new Y.Doc();
      programs.cleanups.push(() => doc.destroy());
      const page = new RemudaProvider(client, "page", doc);
      await page.whenSynced;
      return page;
    },
    async edit(page, key: string) {
      page.doc.getMap().set(key, SECRET);
      await page.whenDurable();
      team.edits.push(key);
    },
    /** Under a lie a step may fail or stall. Without one it must succeed. */
    attempt: (step: Promise<unknown>) =>
      lie ? Promise.race([step.catch(() => null), sleep(PATIENCE_MS, null)]) : step,
    /** Closes the clients and ends the lie. Then it repeats the owner's work until that succeeds. */
    async repent(work: () => Promise<unknown>) {
      ending.abort();
      await Promise.all(clients.map((client) => client.close()));
      liar.repent();
      const message = "the owner finishes its work once the provider is honest";
      await expect(work, message).toPass({ timeout: 60_000, intervals: [500] });
    },
    /** Checks the successor through a new member, and then the rules that hold for the whole story. */
    async conclude(more = async (_erin) => undefined) {
      await expect(team.join("bob")).rejects.toMatchObject({ code: "client/access-denied" });
      const erin = await team.join("erin");
      await team.write(erin, "erin", "last");
      const texts = await team.read(erin, { from: "start" }, (texts) => texts.includes(`${SECRET} last`));
      expect(texts, `the old stream is closed, so its copy has every durable text (${team.notes.join("; ")})`).toEqual(
        expect.arrayContaining(team.durable),
      );
      if (team.edits.length > 0) {
        const keys = [...(await team.openPage(erin)).doc.getMap().keys()];
        expect(keys, "the copy has every durable edit").toEqual(expect.arrayContaining(team.edits));
      }
      await more(erin);
      await erin.close();
      expect(wrongNames, "no text is shown under another user's name").toEqual([]);
      expect(liar.sent.filter(({ bytes }) => bytes.includes(SECRET)).length, "no plaintext leaves a client").toBe(0);
    },
  };
  return team;
}

export type Team = Awaited<ReturnType<typeof startTeam>>;
