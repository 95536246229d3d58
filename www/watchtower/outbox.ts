/** The updates of the feed page that wait for the provider. They are kept only while the page is open. */
import { untilAnswered } from "../shared/until-answered.js";

interface Provider {
  /** A request that changes nothing. */
  probe(): Promise<unknown>;
  publish(text: string): Promise<unknown>;
}

export class Outbox {
  #unsent = 0;
  #isAway = false;
  #turn: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly provider: Provider,
    private readonly onChange: () => void,
  ) {}

  /** The number of updates that wait because the provider does not answer. */
  get waiting(): number {
    return this.#isAway ? this.#unsent : 0;
  }

  /** Sends updates in the order of the calls. */
  async publish(text: string): Promise<void> {
    const sent = this.#turn.then(() => this.#send(text));
    this.#turn = Promise.allSettled([sent]);
    this.#unsent += 1;
    this.onChange();
    try {
      await sent;
    } finally {
      this.#unsent -= 1;
      this.onChange();
    }
  }

  async whenEmpty(): Promise<void> {
    while (this.#unsent > 0) await this.#turn;
  }

  /** Only the probe is repeated. An update whose answer was lost may be in the feed already. */
  async #send(text: string): Promise<void> {
    await untilAnswered(this.provider.probe, () => {
      this.#isAway = true;
      this.onChange();
    });
    this.#isAway = false;
    await this.provider.publish(text);
  }
}
