/** The servers of the comparison with Jazz, with their histories. Pages reach each server through a counting line. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { connect } from "remuda";
import { createStream, type StreamAdmin } from "remuda/admin";
import { build } from "vite";
import type { JazzAccount, JazzTeam, ModelName, Settings } from "../../../jazz/client.js";
import { AUTHORS, type Author, HISTORIES, type History, turnsOf } from "../../../jazz/workload.js";
import { range } from "../../pages/breadth/workload.js";
import { Application, type Visitor } from "../breadth/application.js";
import { createOwner } from "../breadth/site.js";
import { Line } from "../line.js";
import type { Programs } from "../programs.js";
import { ROOT } from "../root.js";

const SOURCES = join(ROOT, "tests-wasm/jazz");
const PAGE_BUILD = join(SOURCES, "dist/page");
const NODE_BUILD = join(SOURCES, "dist/node");

export interface Side {
  name: "Remuda" | ModelName;
  chats(history: History): string[];
  settings(user: Author): Settings;
  /** Returns an unused origin, which has empty storage. */
  newDevice(history: History): string;
  /** A running total of the bytes that the servers have sent to pages, without the code. */
  bytes(): number;
}

async function buildPrograms(): Promise<void> {
  if (!existsSync(join(SOURCES, "node_modules")))
    throw new Error("Jazz is not installed. Run `cargo xtask bench package jazz`.");
  const shared = { root: SOURCES, configFile: false, logLevel: "error" } as const;
  const output = { target: "es2022", emptyOutDir: true, assetsInlineLimit: 0 };
  await build({ ...shared, worker: { format: "es" }, build: { ...output, outDir: PAGE_BUILD } });
  const rolldownOptions = { input: ["jazz-server.ts", "jazz-fill.ts"].map((name) => join(SOURCES, name)) };
  const programs = { ...output, outDir: NODE_BUILD, ssr: true, rolldownOptions };
  await build({ ...shared, ssr: { external: true }, build: programs });
}

const lanesOf = (history: History): string[] => range(HISTORIES[history].chats).map((index) => `chat ${index}`);

async function fillStream(origin: string, history: History): Promise<void> {
  const clients = await Promise.all(AUTHORS.map((token) => connect(`${origin}/access`, { token })));
  const copies = await Promise.all(
    clients.map((client) => Promise.all(lanesOf(history).map((lane) => client.messages(lane)))),
  );
  for (const { author, messages } of turnsOf(history)) {
    const appends = (copies[author] ?? []).flatMap((chat) => messages.map((message) => chat.append(message)));
    await Promise.all(appends.map(async (ticket) => (await ticket).durable));
  }
  await Promise.all(clients.map((client) => client.close()));
}

async function startRemuda(programs: Programs, application: Application): Promise<Side> {
  // All devices have one address, so they would share its limit.
  const host = await programs.host(["--origin", application.origins.join(","), "--requests-per-second", "100000"]);
  const line = await programs.own(Line.open(host.url));
  const owner = createOwner(programs, host);
  const streams = {} as Record<History, StreamAdmin>;
  const admit = (history: History, provider: string): string =>
    application.admit({ stream: streams[history], route: [host.url, provider], accessRequests: 0 });
  for (const history of Object.keys(HISTORIES) as History[]) {
    // People write one message at a time, so each message that a row reads back has its own batch.
    const config = history === "short" || history === "long" ? { fastBatchMaxRecords: 1 } : {};
    streams[history] = await createStream({ ...owner, name: history, config });
    await fillStream(admit(history, host.url), history);
  }
  return {
    name: "Remuda",
    chats: lanesOf,
    settings: (user) => ({ client: "remuda", user }),
    newDevice: (history) => admit(history, line.url),
    bytes: () => line.bytesDown + application.accessBytes,
  };
}

async function startJazz(programs: Programs, application: Application): Promise<Side[]> {
  const socketOf = (url: string): `ws://${string}` => `ws://${new URL(url).host}`;
  const server = await programs.start([process.execPath, join(NODE_BUILD, "jazz-server.js")]);
  const result = join(programs.folder, "jazz-team.json");
  const filled = await programs.run([process.execPath, join(NODE_BUILD, "jazz-fill.js"), socketOf(server.url), result]);
  if (filled.code !== 0) throw new Error(`Writing Jazz's histories has failed: ${filled.stderr}`);
  const team: JazzTeam = JSON.parse(readFileSync(result, "utf8"));
  const line = await programs.own(Line.open(server.url));
  const accountOf = (user: Author): JazzAccount => team.accounts[AUTHORS.indexOf(user)] as JazzAccount;
  return (Object.keys(team.chats) as ModelName[]).map((model) => ({
    name: model,
    chats: (history) => team.chats[model][history],
    settings: (user) => ({ client: "jazz", server: socketOf(line.url), account: accountOf(user), model }),
    // Jazz's pages never ask the access endpoint.
    newDevice: () => application.admit({} as Visitor),
    bytes: () => line.bytesDown,
  }));
}

export interface Sides {
  sides: Side[];
  /** The gzipped size of the scripts and modules that pages have requested since the last call. */
  takeCodeBytes(): number;
}

export async function startSides(programs: Programs): Promise<Sides> {
  await buildPrograms();
  const application = await Application.start(programs, [PAGE_BUILD]);
  const sides = await Promise.all([startRemuda(programs, application), startJazz(programs, application)]);
  return {
    sides: sides.flat(),
    takeCodeBytes() {
      const paths = [...application.requested].filter((path) => /\.(js|wasm)$/.test(path));
      application.requested.clear();
      return paths.reduce((sum, path) => sum + gzipSync(readFileSync(join(PAGE_BUILD, path)), { level: 9 }).length, 0);
    },
  };
}
