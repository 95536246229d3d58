/** Everything that takes part in one history. */
import { setMaxListeners } from "node:events";
import type { FileReference } from "remuda/files";
import type { Device } from "../support/device.js";
import type { World } from "../support/world.js";
import { checkRecord } from "./checks/log.js";
import { checkOwnerError } from "./checks/owner-calls.js";
import type { Coverage } from "./coverage.js";
import type { Feature } from "./history.js";
import { Ledger } from "./ledger.js";
import { Liar } from "./liar.js";
import { type Item, Model } from "./model.js";
import { Options } from "./options.js";
import { Site } from "./site.js";
import { Visit, type VisitOptions } from "./visit.js";

/** By device. `m`, `v` and `f` are dishonest, `n-…` are told lies, `r` is a bot, and `w` checks the result. */
const FIRST_USERS = { a: "alice", b: "bob", m: "mallory", v: "victor", f: "fred", n: "nina", r: "robot", w: "witness" };
/** `a1` and `a2` are tabs of the device `a`. */
const deviceOf = (tab: string): string => (tab.startsWith("n-") ? tab : tab[0]);

export class Stage {
  readonly model: Model;
  readonly site: Site;
  readonly ledger: Ledger;
  readonly liar: Liar;
  readonly options: Options;
  /** Every visit, oldest first. */
  readonly allVisits: Visit[] = [];
  /** The latest visit in each tab. It may have ended. */
  readonly tabs = new Map<string, Visit>();
  /** Who has signed in on each device. */
  readonly users: Record<string, string> = { ...FIRST_USERS };
  /** By device. */
  readonly #signIns: Record<string, number> = {};
  /** The references of uploaded files. */
  readonly files = new Map<Item, { reference: FileReference; content: string }>();
  readonly handledJobs = new Set<string>();
  /** The jobs that a living worker is handling, or has acknowledged. */
  readonly claimedJobs = new Map<string, { workerStartMs: number }>();
  /** Aborts when the faults end. */
  readonly calm = new AbortController();
  readonly devices = new Map<string, Device>();
  /** When each device was first used. */
  readonly firstUses = new Map<Device, number>();
  /** By device: when it last loaded a page. */
  readonly lastLoadsMs = new Map<string, number>();
  /** By device: the user whom the endpoint last admitted. */
  readonly lastUsers = new Map<string, string>();
  stalledUntilMs = 0;

  constructor(
    readonly world: World,
    readonly features: Set<Feature>,
    readonly coverage: Coverage,
  ) {
    setMaxListeners(0, this.calm.signal);
    this.model = new Model(world.clock);
    this.options = new Options(world.random.fork("options"), features);
    this.ledger = new Ledger(this.model);
    this.ledger.onRecord = (record) => checkRecord(this, record);
    this.site = new Site(world, this.model, this.ledger, features);
    this.liar = new Liar(this, coverage);
    this.site.onProvider = (provider) => this.liar.standBefore(provider);
    this.site.onError = (...args) => checkOwnerError(this, ...args);
  }

  get visits(): Visit[] {
    return [...this.tabs.values()].filter((visit) => visit.isOpen);
  }

  device(name: string): Device {
    if (!this.devices.has(name)) {
      const device = this.world.device(name);
      if (this.features.has("slow") && name === "a") device.link.latencyMs = [50, 400];
      device.hasEveryModule = !this.features.has("lean");
      this.devices.set(name, device);
      this.firstUses.set(device, this.world.now);
      this.setCookie(name);
    }
    return this.devices.get(name);
  }

  /** Gives the device `a` or `b` the cookies of its user. With `rotating`, they differ each time. */
  setCookie(name: string): void {
    if (name !== "a" && name !== "b") return;
    const { now } = this.world;
    const session = `${this.users[name]}-${this.#signIns[name] ?? 0}`;
    this.device(name).cookie = session + (this.features.has("rotating") ? `.${now}; _ga=${now}` : "");
  }

  signIn(name: string, user: string): void {
    this.users[name] = user;
    this.#signIns[name] = (this.#signIns[name] ?? 0) + 1;
    this.setCookie(name);
    this.model.note("sign-in", name);
  }

  /** Loads the page in a tab, in place of what the tab showed. */
  async load(tab: string, changes: Partial<VisitOptions> = {}): Promise<Visit> {
    const before = this.tabs.get(tab);
    if (before?.isOpen) await before.tab.close();
    if (this.tabs.get(tab) !== before) return this.tabs.get(tab);
    const { tenant = this.model.tenants.acme, from = "start" } = before?.options ?? {};
    const options = { tenant, from, user: this.users[tab[0]], ...changes };
    const visit = new Visit(this, this.device(deviceOf(tab)), options, () => void this.load(tab));
    // The device still has the refused writes of the page before.
    visit.isDishonest = before?.isDishonest ?? false;
    visit.tab.realm.onEnd(() => this.model.note("tab-change", visit.device));
    this.tabs.set(tab, visit);
    this.allVisits.push(visit);
    this.lastLoadsMs.set(visit.device, this.world.now);
    return visit;
  }

  /** The page in a tab, once the user can act on it. It is loaded or brought back if necessary. */
  async use(tab: string): Promise<Visit | null> {
    const current = this.tabs.get(tab);
    // After the faults, the user reloads a page that has halted.
    const isUsable = current?.isOpen && !(current.error && this.world.now >= this.model.calmAtMs);
    const visit = isUsable ? current : await this.load(tab);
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
