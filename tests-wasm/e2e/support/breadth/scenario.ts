/** Runs a scenario on each side and on its floors, at a usual size and at ten times that size. */
import { test as base, type TestInfo } from "@playwright/test";
import type { StreamAdmin } from "remuda/admin";
import type { Line } from "../line.js";
import { Programs } from "../programs.js";
import { buildPrograms } from "./build.js";
import { type Actions, type Metered, type Process, type ProgramName, startNode, startPage } from "./devices.js";
import { costOf } from "./meter.js";
import type { Side } from "./sides.js";
import { Site } from "./site.js";
import { GROWTH, SAMPLE, type Sample } from "./table.js";

/** Multiplies every size. A small value checks the benchmark itself. */
const SCALE = Number(process.env.REMUDA_SCALE ?? 1);
const SMALLEST_SIZE = 2;
/** Ends a side that hangs, so that the others still run. */
const TIMEOUT_MS = 120_000;

export interface Device<Name extends ProgramName> extends Metered {
  do: Actions<Name>;
  /** Starts the program again on the same storage. In a page that is another tab. */
  openAgain(): Promise<Device<Name>>;
  close(): Promise<void>;
}

/** One side at one size. */
export class Run {
  /** The lines whose traffic is counted. */
  lines: Line[];
  readonly cleanups: (() => unknown)[] = [];

  constructor(
    readonly site: Site,
    readonly side: Side,
    readonly size: number,
    private readonly report: (sample: Pick<Sample, "work" | "isEach" | "cost">) => void,
  ) {
    this.lines = Object.values(site.lines);
  }

  /** A name that no other run has. */
  unique(name: string): string {
    return `${name}-${crypto.randomUUID().slice(0, 8)}`;
  }

  /** Starts a program on a new device of this side. */
  async device<Name extends ProgramName>(program: Name, stream?: StreamAdmin): Promise<Device<Name>> {
    const { site, side } = this;
    const { settings, accessRequests } = await site.newDevice(side, stream ?? (await site.stream("shared")));
    const open = async (): Promise<Device<Name>> => {
      const started: Process =
        side.platform === "page" ? await startPage(await site.browser(), settings) : startNode(settings);
      let closing: Promise<void> | undefined;
      const close = (): Promise<void> => {
        closing ??= started.close();
        return closing;
      };
      this.cleanups.push(close);
      await started.call(program, []);
      const get =
        (_: object, name: string) =>
        (...parameters: unknown[]) =>
          started.call(name, parameters);
      return { ...started, accessRequests, close, openAgain: open, do: new Proxy({}, { get }) as Actions<Name> };
    };
    return open();
  }

  /** Measures work that grows with the size. */
  async measure(work: string, device: Metered, body: () => Promise<unknown>): Promise<void> {
    this.report({ work, isEach: false, cost: await costOf(device, this.lines, body, 1) });
  }

  /** Measures one operation, which `body` does `times` times. Its cost should not depend on the size. */
  async measureEach(work: string, times: number, device: Metered, body: () => Promise<unknown>): Promise<void> {
    this.report({ work, isEach: true, cost: await costOf(device, this.lines, body, times) });
  }
}

const test = base.extend<{ runs: Run[] }, { site: Site }>({
  site: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright requires the pattern.
    async ({}, use) => {
      const programs = new Programs();
      await buildPrograms();
      await use(await Site.start(programs));
      await programs.end();
    },
    { scope: "worker", timeout: TIMEOUT_MS },
  ],
  // A fixture also cleans up after a timeout.
  runs: async ({ site }, use) => {
    const runs: Run[] = [];
    await use(runs);
    for (const run of runs) await end(run);
    site.setOffline(false);
  },
});

async function end({ cleanups }: Run): Promise<void> {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
}

function record(info: TestInfo, sample: Sample): void {
  info.annotations.push({ type: SAMPLE, description: JSON.stringify(sample) });
}

/** `N` in the name of a piece of work stands for the size. */
export function scenario(title: string, usualSize: number, sides: Side[], body: (run: Run) => Promise<void>): void {
  const small = Math.max(SMALLEST_SIZE, Math.round(usualSize * SCALE));
  const all = new Map(sides.flatMap((side) => [...(side.floors ?? []), side]).map((side) => [side.name, side]));
  for (const side of all.values()) {
    const floors = (side.floors ?? []).map(({ name }) => name);
    test(`${title}: ${side.name}`, async ({ site, runs }, info) => {
      info.setTimeout(TIMEOUT_MS);
      for (const size of [small, GROWTH * small]) {
        const run = new Run(site, side, size, (it) => record(info, { ...it, side: side.name, floors, size }));
        runs.push(run);
        await body(run);
        await end(run);
      }
    });
  }
}
