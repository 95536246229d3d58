/** What it costs to open many documents. `REMUDA_PAGES=4000` measures a larger wiki. */

import { gunzipSync, gzipSync } from "node:zlib";
import { manualTexts } from "../../../pkg/test/blocks.js";
import { routeOf } from "../lies/answers.js";
import { errorsOf, fill } from "../support/author-and-reader.js";
import type { Device } from "../support/device.js";
import { openDocument, type Page, put, startTeam, type Team } from "../support/team.js";
import { expect, test } from "../support/test.js";
import type { World } from "../support/world.js";

const PAGES = Number(process.env.REMUDA_PAGES ?? 200);
/** An import writes this many pages a minute, which the default limit on new lanes allows. */
const GROUP = 200;
const TEXTS = manualTexts();

const textOf = (page: number): string => TEXTS[page % TEXTS.length];

type Tab = ReturnType<Device["open"]>;

/** Counts the bytes that the provider sends from now on, by route. */
function meter(world: World, { provider }: Team): { routes: Record<string, number>; total(): number } {
  const routes: Record<string, number> = {};
  const count = (route: string, bytes: number): unknown => (routes[route] = (routes[route] ?? 0) + bytes);
  world.network.wrap(provider.url, (server) => ({
    async fetch(request, from) {
      const response = await server.fetch(request, from);
      const body = new Uint8Array(await response.arrayBuffer());
      count(routeOf(request.url), body.length + [...response.headers].join("\r\n").length);
      return new Response(body.length > 0 ? body : null, response);
    },
    socket(request, client, from) {
      const send = (message: Uint8Array): void => {
        count("session", message.length);
        client.send(message);
      };
      return server.socket(request, { send, close: (code) => client.close(code) }, from);
    },
  }));
  return { routes, total: () => Object.values(routes).reduce((sum, bytes) => sum + bytes, 0) };
}

function openAll({ imports }: Tab, count: number): Page[] {
  const connection = imports.remuda.connect("/access");
  return Array.from({ length: count }, (_, at) => openDocument(imports, connection, `page ${at}`, { presence: false }));
}

/** Opens the pages and waits, without asking for a proof. Returns the bytes from the provider. */
async function visit(world: World, team: Team, tab: Tab, texts: string[]): Promise<ReturnType<typeof meter>> {
  const [traffic, pages] = [meter(world, team), openAll(tab, texts.length)];
  await Promise.all(pages.map(({ whenSynced }) => whenSynced));
  await world.sleep(45_000);
  expect(new Set(pages.map(({ completeness }) => completeness))).toEqual(new Set(["proven"]));
  expect(pages.map(({ text }) => text)).toEqual(texts);
  const [routes, total] = [{ ...traffic.routes }, traffic.total()];
  return { routes, total: () => total };
}

async function startWiki(world: World, count: number) {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const tab = team.device("ada").open();
  const pages = openAll(tab, count);
  await Promise.all(pages.map((page, at) => page.type(textOf(at)).whenArchived()));
  return { team, tab, pages, texts: () => pages.map(({ text }) => text) };
}

async function expectCheapOpening(world: World, team: Team, texts: string[], name: string): Promise<void> {
  const content = texts.reduce((sum, text) => sum + gzipSync(text).length, 0);
  const tab = team.device("ben").open();
  const first = await visit(world, team, tab, texts);
  const again = await visit(world, team, await tab.reload(), texts);
  const [ratio, perPage] = [first.total() / content, again.total() / texts.length];
  console.info(`${name}: ${ratio.toFixed(2)} times its gzipped pages, ${perPage.toFixed(0)} bytes a page to reload`);
  expect(ratio, JSON.stringify(first.routes)).toBeLessThanOrEqual(4);
  expect(perPage, JSON.stringify(again.routes)).toBeLessThan(100);
}

test("an imported wiki opens for four times its gzipped pages, and reloads for 100 bytes a page", async (world) => {
  const team = await startTeam(world, { encrypted: true, authors: true });
  const [script, texts] = [await team.join("script"), Array.from({ length: PAGES }, (_, at) => textOf(at))];
  for (let first = 0; first < PAGES; first += GROUP) {
    const group = texts.slice(first, first + GROUP);
    const pages = group.map((text, at) => team.open(script, `page ${first + at}`, { presence: false }).type(text));
    await Promise.all(pages.map((page) => page.whenArchived()));
    for (const page of pages) page.destroy();
    await world.sleep(60_000);
  }
  await expectCheapOpening(world, team, texts, `An imported wiki of ${PAGES} pages`);
});

test("the device that has written a wiki reloads it for 100 bytes a page", async (world) => {
  const { team, tab, texts } = await startWiki(world, GROUP);
  const written = texts();
  await world.sleep(5_000);
  const own = await visit(world, team, await tab.reload(), written);
  expect(own.total() / GROUP, JSON.stringify(own.routes)).toBeLessThan(100);
});

test("a wiki that was edited over time, across restarts of the provider, opens as cheaply", async (world) => {
  const { team, tab, pages, texts } = await startWiki(world, PAGES);
  for (let day = 0; day < 3; day++) {
    for (let edit = 0; edit < 60; edit++) await pages[(7 * day + (edit >> 3)) % PAGES].type(" more").whenDurable();
    await world.sleep(40_000);
    await team.provider.stop();
    team.provider.start();
  }
  await pages[0].type(" and the last edit").whenDurable();
  const written = texts();
  await tab.close();
  await expectCheapOpening(world, team, written, `An edited wiki of ${PAGES} pages`);
});

test("pages that a script writes one after the other are published with their proof", async (world) => {
  const team = await startTeam(world, { encrypted: true });
  const [script, texts] = [await team.join("script"), TEXTS.slice(0, 30)];
  for (const [at, text] of texts.entries()) {
    const page = team.open(script, `page ${at}`, { presence: false }).type(text);
    await (at < 8 ? page.whenProven() : null);
    await page.whenArchived();
    page.destroy();
  }
  const { routes } = await visit(world, team, team.device("ben").open(), texts);
  expect(Object.keys(routes)).not.toContain("range");
});

test("a newcomer's proof of old snapshots does not grow with the stream", async (world) => {
  const { team, texts } = await startWiki(world, 12);
  const other = await team.join("other");
  await put(other, "the first");
  const before = await visit(world, team, team.device("ben").open(), texts());
  for (let round = 0; round < 3; round++) await fill(other);
  await world.sleep(60_000);
  const after = await visit(world, team, team.device("cy").open(), texts());
  expect(before.routes.outline).toBeGreaterThan(0);
  expect(after.routes.summary + (after.routes.outline ?? 0)).toBeLessThan(500 * texts().length);
});

test("an edit that the index leaves out is found, whatever the outline says of it", async (world) => {
  const { team, pages } = await startWiki(world, 12);
  const other = await team.join("other");
  const { yjs } = team.node.imports;
  for (const hidesLane of [false, true]) {
    await world.sleep(5_000);
    await pages[11].type(" hidden").whenDurable();
    await put(other, "a later batch");
    const reader = await team.join(`reader${hidesLane}`);
    const { document: lane } = await yjs.lanesOf(reader, "page 11");
    const call = reader.worker.call.bind(reader.worker);
    reader.worker.call = async (method, ...rest) => {
      const answer = await call(method, ...rest);
      if (method === "heads") for (const head of answer.lanes) head.last = head.snapshot;
      return answer;
    };
    const unwrap = world.network.wrap(team.provider.url, (server) => ({
      async fetch(request, from) {
        const response = await server.fetch(request, from);
        if (!hidesLane || routeOf(request.url) !== "outline") return response;
        const page = gunzipSync(Buffer.from(await response.arrayBuffer()).subarray(8));
        page[page.lastIndexOf(lane, undefined, "hex")] ^= 1;
        return new Response(page);
      },
    }));
    const opened = pages.map((_, at) => team.open(reader, `page ${at}`, { presence: false, paint: false }));
    const errors = errorsOf(opened[11]);
    expect(await Promise.all(opened.map((page) => page.whenProven()))).toEqual(opened.map(() => "proven"));
    expect([opened[11].text, [...new Set(errors)]]).toEqual([pages[11].text, ["client/index-incomplete"]]);
    unwrap();
    await reader.close();
  }
});

test("a provider without the outline proves many documents by a replay", async (world) => {
  const { team, texts } = await startWiki(world, 12);
  await put(await team.join("other"), "a later batch");
  world.network.wrap(team.provider.url, (server) => ({
    fetch: async (request, from) =>
      routeOf(request.url) === "outline" ? new Response("no route", { status: 404 }) : server.fetch(request, from),
  }));
  const { routes } = await visit(world, team, team.device("ben").open(), texts());
  expect(routes.range).toBeGreaterThan(0);
});

test("documents whose snapshots lie before the floor are expired, and later ones proven", async (world) => {
  const { team, tab, pages } = await startWiki(world, 12);
  const other = await team.join("other");
  await put(other, "it expires");
  await team.admin.configure({ retentionMs: 1_000 });
  await world.eventually(async () => expect(Number((await team.admin.usage()).recordBytes)).toBe(0));
  await team.admin.configure({ retentionMs: 3_600_000 });
  await pages[0].type(" again").whenArchived();
  await put(other, "it is retained");
  await tab.close();
  const opened = openAll(team.device("ben").open(), 12);
  const verdicts = await Promise.all(opened.map((page) => page.whenProven()));
  expect(verdicts).toEqual(["proven", ...Array(11).fill("expired")]);
});
