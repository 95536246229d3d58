/**
 * Runs a benchmark with `remuda/yjs` and with y-websocket and y-indexeddb, each member with a profile on the disk.
 * Remuda uses `connect(url)` on a default stream of `remuda-provider`.
 */
import { join } from "node:path";
import { chromium, type TestInfo } from "@playwright/test";
import { build, type Plugin } from "vite";
import { LAUNCH_OPTIONS } from "../../support/machine.mjs";
import { DEFAULT_STREAM } from "./hosted.js";
import type { Line } from "./line.js";
import { PAGES } from "./pages.js";
import { freePort } from "./ports.js";
import type { Programs } from "./programs.js";
import { ROOT } from "./root.js";
import type { Teammate } from "./team.js";
import { startVisitors, type Visit } from "./visitors.js";

/** `site` is the line to the application's own server. */
export type Join = (visit?: Partial<Visit>) => Promise<Teammate & { site: Line }>;
export type Figures = Record<string, [value: number, unit: string]>;
/** It yields before each round. The two sides take turns, so that a change in the machine's speed affects both. */
export type Rounds<T> = AsyncGenerator<void, T>;

async function alternate(sides: Rounds<Figures>[]): Promise<Figures[]> {
  const results = new Map<Rounds<Figures>, Figures>();
  while (results.size < sides.length) {
    for (const side of sides.filter((side) => !results.has(side))) {
      const step = await side.next();
      if (step.done) results.set(side, step.value);
    }
  }
  return sides.map((side) => results.get(side));
}

export async function compareYjs(
  programs: Programs,
  info: TestInfo,
  scenario: (join: Join) => Rounds<Figures>,
  { pageOf = (_kind: string): string => "compare.html", plugins = [] as Plugin[] } = {},
): Promise<void> {
  for (const input of new Set(["remuda", "y-websocket"].map(pageOf))) {
    // Vite would add the other test pages, and split the code that they share into dozens of files.
    const alone: Plugin = { name: "alone", options: (options) => ({ ...options, input: join(PAGES, "..", input) }) };
    const configFile = join(PAGES, "../vite.config.ts");
    await build({ configFile, plugins: [alone, ...plugins], build: { emptyOutDir: false } });
  }
  const context = await programs.own(chromium.launchPersistentContext(info.outputPath("profile"), LAUNCH_OPTIONS));
  const { visit } = await startVisitors(programs, context, DEFAULT_STREAM);
  const env = { HOST: "127.0.0.1", PORT: String(await freePort()) };
  await programs.start(
    [process.execPath, join(ROOT, "node_modules/@y/websocket-server/src/server.js")],
    /running/,
    env,
  );
  const measure = (kind: string, server?: string): Rounds<Figures> =>
    scenario((more) => visit({ ...more, page: pageOf(kind), parameters: { ...more?.parameters, kind }, server }));
  const [ours, theirs] = await alternate([measure("remuda"), measure("y-websocket", `http://${env.HOST}:${env.PORT}`)]);
  for (const [name, [value, unit]] of Object.entries(ours)) {
    console.log(`bench: Yjs, ${name} = ${value.toFixed(1)} ${unit}`);
    console.log(`bench: Yjs, ${name}, y-websocket = ${theirs[name][0].toFixed(1)} ${unit}`);
    console.log(`bench: Yjs, ${name}, ratio = ${(value / theirs[name][0]).toFixed(2)} x`);
  }
}
