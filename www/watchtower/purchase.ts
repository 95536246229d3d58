/** The panel of a paid feed: it shows the price, buys access, and reports key delivery. */
import type { Feed } from "remuda/watchtower";
import type { FeedAccess, FeedActor, FeedHead, Quote } from "remuda/watchtower/actor";
import { accountKey, feedActor, RemudaError } from "remuda/watchtower/actor";
import { byTestId, grouped, say } from "../shared/dom.js";
import { json } from "../shared/source-view.js";

const REFRESH_MS = 2_000;

const explain = (thrown: unknown): string => (thrown instanceof RemudaError ? thrown.meaning : String(thrown));
const epochs = ({ fromKeyEpoch: from, toKeyEpoch: to }: Pick<Quote, "fromKeyEpoch" | "toKeyEpoch">): string =>
  from === to ? `epoch ${to}` : `epochs ${from} to ${to}`;

export class Purchase {
  readonly #length = byTestId<HTMLSelectElement>("length");
  /** The quote on the button. */
  #quote: Quote | null = null;
  #head: FeedHead | null = null;
  #isBuying = false;
  /** Counts refreshes, so that a slow one cannot overwrite a later one. */
  #refreshes = 0;

  private constructor(
    private readonly node: string,
    private readonly actor: FeedActor,
    private readonly access: FeedAccess,
    private readonly isDemo: boolean,
  ) {}

  /** Null for a free stream. With `isDemo`, the development provider is asked to keep the feed on sale. */
  static async open(node: string, stream: string, isDemo: boolean): Promise<Purchase | null> {
    const key = await accountKey("watchtower-demo");
    // The development chain has no wallets and funds every address, so this browser takes one from its key.
    const sender = Array.from(key.publicKey.subarray(0, 20), (byte) => byte.toString(16).padStart(2, "0")).join("");
    const actor = feedActor({ endpoint: node, stream, sender });
    return (await actor.head()).paidStreamConfig && new Purchase(node, actor, actor.access(key), isDemo);
  }

  start(feed: Feed): void {
    this.#reportDelivery();
    this.access.unlock(feed);
    byTestId("purchase").hidden = false;
    byTestId("buy-form").addEventListener("submit", (event) => {
      event.preventDefault();
      void this.#buy();
    });
    byTestId("next-epoch").addEventListener("click", () => void this.#nextEpoch());
    this.#length.addEventListener("change", () => {
      this.#offer(null);
      void this.#refresh();
    });
    const poll = async (): Promise<void> => {
      await this.#refresh();
      setTimeout(poll, REFRESH_MS);
    };
    void poll();
  }

  #reportDelivery(): void {
    const delivery = byTestId("delivery");
    const show = (code: string, text: string): void => {
      delivery.dataset.code = code;
      say(delivery, text);
    };
    this.access.addEventListener("key", ({ detail }) =>
      show("key", `The committee delivered the key of epoch ${detail.keyEpoch}.`),
    );
    this.access.addEventListener("failure", ({ detail: { keyEpoch, error } }) => {
      const texts: Record<string, string> = {
        "actor/epoch-unpaid": `Messages of epoch ${keyEpoch} are waiting. Buy access to read them.`,
        "actor/epoch-passed": `Epoch ${keyEpoch} ended without a key. Its messages stay sealed.`,
        "actor/too-few-partials": `Epoch ${keyEpoch} is paid. Waiting for the committee's signatures.`,
      };
      show(error.code, texts[error.code] ?? `No key for epoch ${keyEpoch} yet. ${error.meaning}`);
    });
    const members = new Set<number>();
    this.access.addEventListener("bad-partial", ({ detail }) => {
      members.add(detail.index);
      const who = `${members.size > 1 ? "members" : "member"} ${[...members].join(", ")}`;
      say(byTestId("bad-partials"), `Skipped a bad signature from committee ${who}.`);
    });
  }

  async #refresh(): Promise<void> {
    const turn = ++this.#refreshes;
    try {
      const { actor } = this;
      const [head, until, balance] = await Promise.all([actor.head(), actor.activeUntil(), actor.balance()]);
      if (this.isDemo && head.keyEpoch !== this.#head?.keyEpoch) await json(`${this.node}/demo/watchtower/paid`, {});
      if (turn !== this.#refreshes) return;
      this.#head = head;
      say(byTestId("epoch"), String(head.keyEpoch));
      say(byTestId("paid-until"), until === null ? "not yet" : `epoch ${until}`);
      say(byTestId("balance"), grouped(balance));
      const quote = await actor.quote({ epochs: Number(this.#length.value) });
      if (turn !== this.#refreshes) return;
      this.#offer(quote);
      say(byTestId("node-problem"), "");
    } catch (thrown) {
      if (turn !== this.#refreshes) return;
      this.#offer(null);
      say(byTestId("node-problem"), explain(thrown));
    }
  }

  /** The button is never `disabled`, because it would lose the keyboard's focus. */
  #offer(quote: Quote | null): void {
    this.#quote = quote;
    const button = byTestId("buy");
    const isPaid = quote?.epochsCharged === 0n;
    button.setAttribute("aria-disabled", String(!quote || isPaid || this.#isBuying));
    if (!quote || isPaid) {
      say(button, isPaid ? "Paid" : "Buy");
      say(byTestId("price"), quote ? `Nothing to pay through epoch ${quote.toKeyEpoch}.` : "No price yet.");
      return;
    }
    say(button, this.#isBuying ? "Buying…" : `Buy for ${grouped(quote.totalAmountCby)} wei`);
    const parts = `${grouped(quote.publisherAmountCby)} to the publisher and ${grouped(quote.protocolFeeCby)} protocol fee`;
    const past =
      quote.pastEpochsCharged > 0n ? ` The price includes ${quote.pastEpochsCharged} past, with no key.` : "";
    say(byTestId("price"), `For ${epochs(quote)}: ${parts}.${past}`);
  }

  async #buy(): Promise<void> {
    const quote = this.#quote;
    if (!quote || quote.epochsCharged === 0n || this.#isBuying) return;
    this.#isBuying = true;
    this.#offer(quote);
    const where = byTestId("receipt");
    try {
      const receipt = await this.access.buy(quote);
      const paid = `Paid ${grouped(receipt.totalAmountCby)} wei for ${epochs(receipt)}.`;
      where.className = "";
      say(where, receipt.epochsCharged > 0n ? paid : "This was paid already. Nothing was charged.");
    } catch (thrown) {
      where.className = "problem";
      say(where, explain(thrown));
    }
    this.#isBuying = false;
    await this.#refresh();
  }

  async #nextEpoch(): Promise<void> {
    const blocks = this.#head?.paidStreamConfig?.keyEpochBlocks;
    if (!blocks) return;
    try {
      await json(`${this.node}/demo/watchtower/advance`, { blocks: Number(blocks) });
      await this.#refresh();
    } catch (thrown) {
      say(byTestId("node-problem"), explain(thrown));
    }
  }
}
