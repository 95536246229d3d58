/**
 * The ids of the comments that this member has read. The browser stores them for offline use, and a team's server
 * shares them among the member's devices. They are not in the pages, because a reader cannot write there.
 */
import type { Remembered } from "../memory.js";
import { type Service, ServiceError } from "../service.js";

/** The server has the same bound. The ids that were read first are dropped. */
const MAX_IDS = 50_000;

/** Emits `change` when the member has read more, in any tab or on any device. */
export class ReadComments extends EventTarget {
  #ids = new Set<string>();
  /** The ids that the server has, as far as this tab knows. Null until it has answered. */
  #shared: Set<string> | null = null;

  constructor(
    private readonly member: string,
    private readonly remembered: Remembered,
    private readonly service: Pick<Service, "readComments" | "addReadComments">,
  ) {
    super();
    this.#load();
    addEventListener("storage", ({ key }) => key === `${remembered.slot} read` && this.#load());
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  add(ids: readonly string[]): void {
    if (this.#store(ids)) this.#send().catch(warnOfService);
  }

  /** Exchanges the ids with a team's server: now, and whenever the member returns to this tab. */
  share(): void {
    const exchange = async (): Promise<void> => {
      if (document.hidden || !navigator.onLine) return;
      const ids = await this.service.readComments();
      this.#shared = new Set(ids);
      this.#store(ids);
      await this.#send();
    };
    const run = (): void => void exchange().catch(warnOfService);
    for (const name of ["online", "focus", "visibilitychange"]) addEventListener(name, run);
    run();
  }

  async #send(): Promise<void> {
    const shared = this.#shared;
    const ids = shared ? [...this.#ids].filter((id) => !shared.has(id)) : [];
    if (ids.length === 0 || !navigator.onLine) return;
    await this.service.addReadComments(ids);
    for (const id of ids) shared?.add(id);
  }

  get #stored(): string[] {
    const stored = this.remembered.get("read");
    return stored?.member === this.member ? stored.ids : [];
  }

  #load(): void {
    this.#ids = new Set([...this.#ids, ...this.#stored]);
    this.dispatchEvent(new Event("change"));
  }

  /** Returns whether any id is new. A browser that has signed out stores nothing. */
  #store(added: readonly string[]): boolean {
    if (added.every((id) => this.#ids.has(id)) || !this.remembered.get("joined")) return false;
    const ids = [...new Set([...this.#stored, ...this.#ids, ...added])].slice(-MAX_IDS);
    this.#ids = new Set(ids);
    try {
      this.remembered.set("read", { member: this.member, ids });
    } catch (error) {
      console.warn("This browser could not store which comments were read.", error);
    }
    this.dispatchEvent(new Event("change"));
    return true;
  }
}

/** The next exchange repeats the request. */
function warnOfService(error: unknown): void {
  if (!(error instanceof ServiceError)) throw error;
  console.warn("The member's other devices do not know yet which comments were read.", error);
}
