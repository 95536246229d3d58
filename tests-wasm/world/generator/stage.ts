/** Everything that takes part in one history. */
import { setMaxListeners } from "node:events";
import type { Device } from "../support/device.js";
import type { World } from "../support/world.js";
import type { Coverage } from "./coverage.js";
import type { Feature } from "./history.js";
import { Liar } from "./liar.js";
import { type Item, Model } from "./model.js";
import { Site } from "./site.js";
import { Visit, type VisitOptions } from "./visit.js";

/** By device. `m`, `v` and `f` are dishonest, `n-…` are told lies, and `w` checks the result. */
const FIRST_USERS = { a: "alice", b: "bob", m: "mallory", v: "victor", f: "fred", n: "nina", w: "witness" };
/** `a1` and `a2` are tabs of the device `a`. */
const deviceOf = (tab: string): string => (tab.startsWith("n-") ? tab : tab[0]);

export class Stage {
  readonly model: Model;
  readonly site: Site;
  readonly liar: Liar;
  /** The latest visit in each tab. It may have ended. */
  readonly tabs = new Map<string, Visit>();
  /** Who has signed in on each device. */
  readonly users: Record<string, string> = { ...FIRST_USERS };
  /** The references of uploaded files. */
  readonly files = new Map<Item, unknown>();
  readonly handledJobs = new Set<string>();
  /** Aborts when the faults end. */
  readonly calm = new AbortController();
  readonly devices = new Map<string, Device>();
  onVisitEnd: (visit: Visit) => void;

  constructor(
    readonly world: World,
    readonly features: Set<Feature>,
    coverage: Coverage,
  ) {
    setMaxListeners(0, this.calm.signal);
    this.model = new Model(world.clock);
    this.site = new Site(world, this.model, features);
    this.liar = new Liar(this, coverage);
    this.site.onProvider = (provider) => this.liar.standBefore(provider);
  }

  get visits(): Visit[] {
    return [...this.tabs.values()].filter((visit) => visit.isOpen);
  }

  device(name: string): Device {
    if (!this.devices.has(name)) {
      const device = this.world.device(name);
      device.cookie = "ab".includes(name) ? this.users[name] : "";
      if (this.features.has("slow") && name === "a") device.link.latencyMs = [50, 400];
      this.devices.set(name, device);
    }
    return this.devices.get(name);
  }

  /** Loads the page in a tab, in place of what the tab showed. */
  async load(tab: string, changes: Partial<VisitOptions> = {}): Promise<Visit> {
    const before = this.tabs.get(tab);
    if (before?.isOpen) await before.tab.close();
    if (this.tabs.get(tab) !== before) return this.tabs.get(tab);
    const { tenant = this.model.tenants.acme, from = "start" } = before?.options ?? {};
    const options = { tenant, from, user: this.users[tab[0]], ...changes };
    const visit = new Visit(this, this.device(deviceOf(tab)), options, () => void this.load(tab));
    visit.tab.realm.onEnd(() => this.onVisitEnd(visit));
    this.tabs.set(tab, visit);
    return visit;
  }

  /** The page in a tab, once the user can act on it. It is loaded or brought back if necessary. */
  async use(tab: string): Promise<Visit | null> {
    const visit = this.tabs.get(tab)?.isOpen ? this.tabs.get(tab) : await this.load(tab);
    this.comeBack(visit);
    return (await visit.ready) && visit.isOpen && !visit.isAway ? visit : null;
  }

  comeBack(visit: Visit): void {
    if (visit.isAway) visit.tab.back();
    visit.isAway = false;
  }

  /** Resolves after `ms`, or when the faults end. */
  lasting(ms: number | string): Promise<void> {
    const { signal } = this.calm;
    if (signal.aborted) return Promise.resolve();
    const ended = new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
    return ms === "always" ? ended : Promise.race([ended, this.world.timer(Number(ms))]);
  }
}
