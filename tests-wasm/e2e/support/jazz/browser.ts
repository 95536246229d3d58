/** The browser of the comparison with Jazz, and the cost of work in its tabs. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Actions } from "../../../jazz/page.js";
import { browserClock } from "../breadth/processor-time.js";
import { Devtools, DevtoolsPage } from "../devtools.js";
import type { Side } from "./sides.js";

declare const actions: Record<string, (argument: unknown) => unknown>;

const FLAGS = [
  // Jazz has default addresses in its cloud.
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  "--no-proxy-server",
  // One row has two tabs.
  "--disable-renderer-backgrounding",
  "--disable-background-timer-throttling",
  "--disable-backgrounding-occluded-windows",
];

/** Each side leaves work for later, Remuda for up to a second. A keep-alive has fewer bytes than this allows. */
const QUIET = { windowMs: 1_100, processorMs: 30, bytes: 200 };
const MOST_WINDOWS = 100;

export interface Cost {
  processorMs: number;
  wallMs: number;
  bytes: number;
}

export interface Tab {
  do: Actions;
  reload(): Promise<void>;
}

export class Browser {
  readonly #devtools = new Devtools(FLAGS);
  readonly #clock = browserClock(this.#devtools);
  readonly #open = new Map<DevtoolsPage, Tab>();

  /** `Devtools.newPage` would pause each worker at its start, and only Remuda has one. */
  async openTab(origin: string): Promise<Tab> {
    const devtools = this.#devtools;
    const { targetId } = await devtools.ask<{ targetId: string }>("Target.createTarget", { url: "about:blank" });
    const attaching = { targetId, flatten: true };
    const { sessionId } = await devtools.ask<{ sessionId: string }>("Target.attachToTarget", attaching);
    await devtools.ask("Page.enable", {}, sessionId);
    const page = new DevtoolsPage(devtools, targetId, sessionId, []);
    const get = (_: object, name: string) => (argument: unknown) =>
      page.evaluate(({ name, argument }) => actions[name]?.(argument), { name, argument });
    const tab = { do: new Proxy({}, { get }) as Actions, reload: () => page.goto(origin) };
    await page.goto(origin);
    this.#open.set(page, tab);
    return tab;
  }

  async closeTabs(): Promise<void> {
    for (const page of this.#open.keys()) await page.close();
    this.#open.clear();
  }

  /** The cost of one of the `times` operations of `work`, which returns the wall time of one. */
  async costOf(side: Side, work: () => Promise<number>, times = 1): Promise<Cost> {
    const before = await this.#whenQuiet(side);
    const wallMs = await work();
    const after = await this.#whenQuiet(side);
    const processorMs = (after.processorMs - before.processorMs) / times;
    return { processorMs, wallMs, bytes: (after.bytes - before.bytes) / times };
  }

  close(): Promise<void> {
    return this.#devtools.kill();
  }

  /** Returns the running totals. */
  async #whenQuiet(side: Side): Promise<Omit<Cost, "wallMs">> {
    for (const tab of this.#open.values()) await tab.do.stored();
    let totals = { processorMs: await this.#clock(), bytes: side.bytes() };
    for (let window = 0; window < MOST_WINDOWS; window++) {
      const before = totals;
      await sleep(QUIET.windowMs);
      totals = { processorMs: await this.#clock(), bytes: side.bytes() };
      const isIdle = totals.processorMs - before.processorMs <= QUIET.processorMs;
      if (isIdle && totals.bytes - before.bytes <= QUIET.bytes) return totals;
    }
    throw new Error(`Chromium does not become quiet with ${side.name}.`);
  }
}
