/** The form that makes the demo's provider lie. */
import { byTestId, say } from "../shared/dom.js";
import { json } from "../shared/source-view.js";

/** It exists only in a provider with the demo's writer. */
const ROUTE = "/demo/lie";
const METHOD_NOT_ALLOWED = 405;
/** While a lie is told, no record shows that another browser has ended it. */
const POLL_MS = 1_000;
const LOOPBACK = /^(localhost|127\.0\.0\.1|\[::1\])$/;

/** The part of `GET /demo/info` that says which lies are told, and which streams of applications a lie would reach. */
interface Info {
  lies: string[];
  streams: unknown[];
}

interface Listeners {
  onChange(): void;
  /** The provider is honest again, whoever ended the lie. */
  onEnd(): void;
  signal: AbortSignal;
}

export class LieControl {
  readonly #isOwnProvider: boolean;
  readonly #listeners: Listeners;
  /** Tells the other tabs that this one has started or ended a lie. */
  readonly #tabs = new BroadcastChannel("remuda-demo-lies");
  #poll: ReturnType<typeof setTimeout> | undefined;
  #isLying = false;
  #awaitsCatch = false;
  /** Counts refreshes, so that a slow one cannot overwrite a later one. */
  #refreshes = 0;

  constructor(node: string, listeners: Listeners) {
    this.#isOwnProvider = node === location.origin && LOOPBACK.test(location.hostname);
    this.#listeners = listeners;
    const toggle = (event: Event): void => {
      event.preventDefault();
      void (this.#isLying ? this.end() : this.#start());
    };
    byTestId("lie").addEventListener("submit", toggle, { signal: listeners.signal });
    this.#tabs.addEventListener("message", () => void this.refresh(), { signal: listeners.signal });
  }

  get isLying(): boolean {
    return this.#isLying;
  }

  /** Returns true once after this page has asked for a lie. */
  takeRequest(): boolean {
    const awaitsCatch = this.#awaitsCatch;
    this.#awaitsCatch = false;
    return awaitsCatch;
  }

  /**
   * Asks the provider, because a lie outlives a reload, and another tab can start or end it.
   * Resolves to whether a lie may start.
   */
  async refresh(): Promise<boolean> {
    if (!this.#isOwnProvider || this.#listeners.signal.aborted) return false;
    const turn = ++this.#refreshes;
    try {
      const hasControl = (await fetch(ROUTE)).status === METHOD_NOT_ALLOWED;
      const info = hasControl ? await json<Info>("/demo/info") : null;
      // A lie would also reach the streams of applications.
      const mayStart = info?.streams.length === 0;
      if (turn === this.#refreshes) {
        this.#draw(info?.lies ?? []);
        byTestId("lie").hidden = !mayStart && !this.#isLying;
      }
      return mayStart;
    } catch (thrown) {
      this.#report(thrown);
      this.#pollWhileLying();
      return false;
    }
  }

  async end(): Promise<void> {
    this.#awaitsCatch = false;
    if (await this.#tell([])) byTestId("lie-toggle").focus();
  }

  async #start(): Promise<void> {
    const lie = byTestId<HTMLSelectElement>("lie-kind").value;
    if (!(await this.refresh())) return;
    this.#awaitsCatch = true;
    if (!(await this.#tell([lie]))) this.#awaitsCatch = false;
  }

  /** Resolves to false, and shows the cause, if the provider did not confirm. */
  async #tell(lies: string[]): Promise<boolean> {
    try {
      const headers = { "content-type": "application/json" };
      const response = await fetch(ROUTE, { method: "POST", headers, body: JSON.stringify({ lie: lies[0] ?? null }) });
      if (!response.ok) throw new Error(`HTTP ${response.status}`);
    } catch (thrown) {
      this.#report(thrown);
      return false;
    }
    this.#refreshes += 1;
    this.#draw(lies);
    this.#tabs.postMessage(null);
    return true;
  }

  #pollWhileLying(): void {
    clearTimeout(this.#poll);
    if (this.#isLying) this.#poll = setTimeout(() => void this.refresh(), POLL_MS);
  }

  #draw([lie]: string[]): void {
    const isLying = lie !== undefined;
    const hasEnded = this.#isLying && !isLying;
    this.#isLying = isLying;
    this.#pollWhileLying();
    const kind = byTestId<HTMLSelectElement>("lie-kind");
    kind.disabled = isLying;
    if ([...kind.options].some(({ value }) => value === lie)) kind.value = String(lie);
    say(byTestId("lie-toggle"), isLying ? "End the lie" : "Make the provider lie");
    say(byTestId("lie-state"), isLying ? "The provider now lies about new records, until you end the lie." : "");
    this.#listeners.onChange();
    if (hasEnded) this.#listeners.onEnd();
  }

  #report(thrown: unknown): void {
    say(byTestId("lie-state"), `The provider did not answer (${String(thrown)}). Try again.`);
  }
}
