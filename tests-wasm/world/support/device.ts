/** A browser with one profile, on one origin. Its tabs run the browser build of the package. */

import type { Clock } from "./clock.js";
import { clone } from "./clone.js";
import { Databases } from "./indexed-db.js";
import type { Link } from "./network.js";
import type { Random } from "./random.js";
import { emit, messageEvent, Realm } from "./realm.js";
import { type Imports, SCRIPTS, workerScript } from "./scripts.js";
import { Channels, Locks, Storage } from "./tabs.js";
import { webGlobals } from "./web.js";

export class Device {
  /** The `Cookie` header of requests to the device's origin. */
  cookie = "";
  /** The user's answer to a dialog. */
  confirm = (_question: string): boolean => false;
  skewMs = 0;
  /** With false, a page that cannot reach its origin has only the modules that the device has imported before. */
  hasEveryModule = true;
  readonly tabs = new Set<Tab>();
  /** The running workers, each with the page that started it. */
  readonly workers = new Map<Realm, Realm>();
  readonly localStorage = new Storage();
  readonly channels = new Channels();
  readonly #browser: Realm;
  readonly #databases: Databases;
  readonly locks = new Locks();
  readonly #modules = new Set<string>();
  #isOnline = true;

  constructor(
    readonly clock: Clock,
    random: Random,
    readonly link: Link,
    readonly origin: string,
  ) {
    this.#browser = new Realm(this, random);
    this.#databases = new Databases(this.#browser);
  }

  open(): Tab {
    const tab = new Tab(this, this.#equip(this.#browser.spawn(), `${this.origin}/`));
    this.tabs.add(tab);
    tab.realm.onEnd(() => this.tabs.delete(tab));
    return tab;
  }

  /** Switches the network off or on, and tells the pages. To cut it without their knowledge, use `link`. */
  setOnline(isOnline: boolean): void {
    this.#isOnline = isOnline;
    if (isOnline) this.link.restore();
    else this.link.cut();
    for (const { realm } of this.tabs)
      realm.at(this.clock.now, () => emit(realm.scope, new Event(isOnline ? "online" : "offline")));
  }

  /** Adds the globals that pages and workers share. */
  #equip(realm: Realm, url: string): Realm {
    const navigator = { locks: this.locks.managerFor(realm) };
    const startWorker = (script: string): Realm => {
      const worker = this.#equip(realm.spawn(), script);
      if (!worker.isEnded) this.workers.set(worker, realm);
      worker.onEnd(() => this.workers.delete(worker));
      return worker;
    };
    Object.assign(realm.scope, webGlobals(realm, this.link, this), this.#databases.globalsFor(realm), {
      packageUrl: `${this.origin}/remuda/`,
      location: new URL(url),
      navigator: Object.defineProperty(navigator, "onLine", { get: () => this.#isOnline }),
      BroadcastChannel: this.channels.classFor(realm),
      refuseImport: (file: string): Promise<never> | undefined => {
        if (this.link.reaches(this.origin)) this.#modules.add(file);
        if (this.hasEveryModule || this.#modules.has(file)) return undefined;
        return Promise.reject(new TypeError(`Failed to fetch dynamically imported module: ${file}`));
      },
      reportError: (error: unknown) => void Promise.reject(error),
      Worker: class extends Worker {
        constructor(script: URL | string) {
          super(realm, startWorker(String(script)));
        }
      },
    });
    return realm;
  }
}

class Worker extends EventTarget {
  readonly #realm: Realm;
  readonly #deliver: (callback: () => unknown) => void;

  constructor(page: Realm, realm: Realm) {
    super();
    [this.#realm, this.#deliver] = [realm, realm.inbox()];
    const toPage = page.inbox();
    realm.scope.postMessage = (message: unknown): void => {
      const copy = clone(message);
      toPage(() => realm.isEnded || emit(this, messageEvent(copy)));
    };
    this.#deliver(() => workerScript(realm.scope.location.href)(realm));
  }

  postMessage(message: unknown): void {
    const copy = clone(message);
    this.#deliver(() => emit(this.#realm.scope, messageEvent(copy)));
  }

  terminate(): void {
    this.#realm.end();
  }
}

/** One page load. A reload makes a new `Tab`. */
export class Tab {
  /** The package, as this page has imported it. */
  readonly imports: Imports;
  readonly #document = Object.assign(new EventTarget(), { visibilityState: "visible" });

  constructor(
    readonly device: Device,
    readonly realm: Realm,
  ) {
    Object.assign(realm.scope, { window: realm.scope, document: this.#document, localStorage: device.localStorage });
    realm.scope.sessionStorage = new Storage();
    realm.scope.confirm = (question: string): boolean => device.confirm(question);
    this.imports = SCRIPTS.page(realm);
  }

  get workers(): Realm[] {
    return [...this.device.workers].flatMap(([worker, page]) => (page === this.realm ? [worker] : []));
  }

  /** Unloads the page. Only its synchronous listeners and their microtasks still run. */
  async close(): Promise<void> {
    await this.#hide(false);
    this.realm.end();
  }

  /** Ends the page without any event. */
  crash(): void {
    this.realm.end();
  }

  async reload(): Promise<Tab> {
    await this.close();
    return this.device.open();
  }

  /** Navigates away. The page waits in the back/forward cache, and runs nothing until `back`. */
  async leave(): Promise<void> {
    await this.#hide(true);
    emit(this.#document, new Event("freeze"));
    this.realm.pause();
  }

  /** Stops a background tab. Only Chromium tells the page. */
  async freeze(isTold: boolean): Promise<void> {
    this.#setVisibility("hidden");
    if (isTold) emit(this.#document, new Event("freeze"));
    const { clock } = this.device;
    await new Promise<void>((resolve) => clock.at(clock.now, resolve));
    this.realm.pause();
  }

  back(): void {
    this.realm.resume();
    emit(this.#document, new Event("resume"));
    this.#setVisibility("visible");
    emit(this.realm.scope, Object.assign(new Event("pageshow"), { persisted: true }));
  }

  #hide(persisted: boolean): Promise<void> {
    if (!this.realm.isEnded && this.#document.visibilityState === "visible") {
      emit(this.realm.scope, Object.assign(new Event("pagehide"), { persisted }));
      this.#setVisibility("hidden");
    }
    const { clock } = this.device;
    return new Promise((resolve) => clock.at(clock.now, resolve));
  }

  #setVisibility(state: string): void {
    this.#document.visibilityState = state;
    emit(this.#document, new Event("visibilitychange"));
  }
}
