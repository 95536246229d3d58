/**
 * The page's subscriber and publisher, across restarts of the provider.
 * The clients connect again by themselves, but only to the broker that they were opened for.
 * A demo provider may have another broker address after a restart, so the link asks for it after each lost connection.
 */
import { type Publisher, RemudaError, type Subscriber, type Update } from "remuda/bps";
import { untilAnswered } from "../shared/until-answered.js";

/** The errors of an update whose publisher was closed, in this tab or in the leading one. */
const CLOSED = ["close/requested", "client/closed", "client/owner-lost"];

export interface Sides {
  owner: string;
  subscriber: Subscriber;
  /** Null where the page follows another author. */
  publisher: Publisher | null;
  broker: string;
}

interface Provider {
  findBroker(): Promise<string>;
  open(broker: string): Promise<Sides>;
}

/** Emits `change` whenever the page has something new to draw. */
export class Link extends EventTarget {
  /** The updates that wait to be sent. */
  unsent = 0;
  /** True while the provider does not answer. A tab that does not lead has no other sign of that. */
  isAway = false;
  #sides: Sides;
  #isChecking = false;
  #releaseLock: (() => void) | null = null;
  /** The latest check of the broker. It rejects if the sides could not be opened again. */
  #check: Promise<void> = Promise.resolve();
  #turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly provider: Provider,
    sides: Sides,
  ) {
    super();
    this.#sides = sides;
    this.#listen();
    this.#updateLock();
  }

  get sides(): Sides {
    return this.#sides;
  }

  /** Every update, from the first that is stored. */
  async *updates(): AsyncGenerator<Update> {
    let after = 0n;
    for (let subscriber: Subscriber | undefined; subscriber !== this.#sides.subscriber; await this.#check) {
      subscriber = this.#sides.subscriber;
      for await (const update of subscriber.updates({ after })) {
        after = update.item;
        yield update;
      }
    }
  }

  /** Sends updates in the order of the calls. Resolves to the update's index. */
  async publish(payload: Uint8Array): Promise<bigint> {
    const { broker } = this.#sides;
    const sent = this.#turn.then(() => this.#send(payload, broker));
    this.#turn = Promise.allSettled([sent]);
    this.unsent += 1;
    this.#changed();
    try {
      return await sent;
    } finally {
      this.unsent -= 1;
      this.#changed();
    }
  }

  /** `firstBroker` was the broker when the update was written. */
  async #send(payload: Uint8Array, firstBroker: string): Promise<bigint> {
    for (;;) {
      // The broker stores nothing, so the tabs would miss an update that leaves before their subscriber is back.
      await navigator.locks.request(this.#lockName, () => undefined);
      const { publisher } = this.#sides;
      if (!publisher) throw new Error("this page follows another author");
      try {
        return await publisher.publish(payload);
      } catch (thrown) {
        const { code } = RemudaError.from(thrown);
        if (!CLOSED.includes(code)) throw thrown;
        await this.#checkBroker();
        if (this.#sides.broker === firstBroker || this.#sides.publisher?.status.state === "closed") throw thrown;
      }
    }
  }

  get #isReconnecting(): boolean {
    const { role, status } = this.#sides.subscriber;
    const isStarting = role === "owner" && status.state === "idle";
    return this.#isChecking || isStarting || status.state === "connecting" || status.state === "waiting";
  }

  /** Each tab shares this lock while it reconnects. A tab that gets it alone knows that none does. */
  get #lockName(): string {
    return `remuda-bps reconnecting ${this.#sides.owner}`;
  }

  #updateLock(): void {
    if (!this.#isReconnecting) {
      this.#releaseLock?.();
      this.#releaseLock = null;
    } else if (!this.#releaseLock) {
      const released = new Promise<void>((resolve) => {
        this.#releaseLock = resolve;
      });
      void navigator.locks.request(this.#lockName, { mode: "shared" }, () => released);
    }
  }

  #listen(): void {
    const { subscriber, publisher } = this.#sides;
    subscriber.addEventListener("status", () => this.#changed());
    subscriber.addEventListener("role", () => this.#changed());
    publisher?.addEventListener("status", () => this.#changed());
    // A failed check has closed the subscriber, so `updates` throws its error.
    subscriber.addEventListener("failure", () => void Promise.allSettled([this.#checkBroker()]));
  }

  #checkBroker(): Promise<void> {
    if (this.#isChecking) return this.#check;
    this.#isChecking = true;
    this.#changed();
    this.#check = this.#followBroker().finally(() => {
      this.#isChecking = false;
      this.#changed();
    });
    return this.#check;
  }

  async #followBroker(): Promise<void> {
    const broker = await untilAnswered(this.provider.findBroker, () => {
      this.isAway = true;
      this.#changed();
    });
    this.isAway = false;
    const { subscriber, publisher, broker: known } = this.#sides;
    if (broker === known) return;
    await Promise.all([subscriber.close(), publisher?.close()]);
    this.#sides = await this.provider.open(broker);
    this.#listen();
  }

  #changed(): void {
    this.#updateLock();
    this.dispatchEvent(new Event("change"));
  }
}
