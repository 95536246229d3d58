/** A feed's content keys and skipped epochs, in every tab. Only wrapped keys cross the BroadcastChannel. */
import type { Feed } from "../../generated/feeds/remuda_feeds.js";
import { limited } from "../common/scheduling.js";
import { transferKey } from "../keys/member-vault.js";
import { unwrap, type Wrapped, wrap } from "../keys/wrapping.js";
import type { Service, ServiceContext } from "../runtime/service.js";

const PURPOSE = "remuda/content-key-transfer";

/** The application's decision about an epoch. Without a key, the epoch is skipped. */
export interface Epoch<Key = Uint8Array> {
  keyEpoch: bigint;
  key?: Key | undefined;
  /** Rises when the application replaces a key, so that an older one never comes back from another tab. */
  version?: number;
}

type Notice = { epochs?: Epoch<Wrapped>[] };

/** Any key outranks a skip. */
function rank(epoch: Epoch<unknown> | undefined): number {
  if (!epoch) return -2;
  return epoch.key ? (epoch.version ?? 0) : -1;
}

export class SharedEpochs {
  readonly #epochs = new Map<bigint, Epoch>();
  readonly #inOrder = limited(1);
  #hasPeers = false;

  /** `known` has the keys of the options, and then the decisions that this page's earlier workers had. */
  constructor(
    private readonly feed: Pick<Feed, "giveKey" | "skipEpoch">,
    private readonly context: ServiceContext,
    known: Epoch[],
    private readonly openedAtMs: number,
  ) {
    for (const epoch of known) this.#use({ ...epoch, keyEpoch: BigInt(epoch.keyEpoch) });
  }

  giveKey(keyEpoch: bigint, key: Uint8Array): Promise<void> {
    const version = Math.max(Date.now(), rank(this.#epochs.get(keyEpoch)) + 1);
    return this.#decide({ keyEpoch, key, version });
  }

  async skipEpoch(keyEpoch: bigint): Promise<void> {
    if (!this.#epochs.has(keyEpoch)) await this.#decide({ keyEpoch });
  }

  /** Tabs exchange all their decisions when they meet. */
  attach(service: Service): Service {
    const greet = (): void => {
      this.#hasPeers = true;
      void this.#share([...this.#epochs.values()]);
    };
    return {
      ...service,
      receive: (notice: Notice, from) =>
        notice.epochs ? this.#receive(notice.epochs) : service.receive(notice as never, from),
      tabJoined() {
        service.tabJoined();
        greet();
      },
      leaderChanged() {
        service.leaderChanged?.();
        greet();
      },
    };
  }

  /** Resolves once the keys that other tabs have sent so far are in use. */
  received(): Promise<void> {
    return this.#inOrder(async () => undefined);
  }

  #use(epoch: Epoch): void {
    if (epoch.key) this.feed.giveKey(epoch.keyEpoch, epoch.key);
    else this.feed.skipEpoch(epoch.keyEpoch);
    this.#epochs.set(epoch.keyEpoch, epoch);
  }

  /** The page keeps it for this tab's next worker. */
  #keep(epoch: Epoch): void {
    this.#use(epoch);
    this.context.callPage("keepEpoch", epoch).catch((thrown: unknown) => this.context.report(thrown));
  }

  async #decide(epoch: Epoch): Promise<void> {
    this.#keep(epoch);
    await this.#share([epoch]);
  }

  /** A key works in this tab even where it cannot be wrapped for the others. */
  async #share(plain: Epoch[]): Promise<void> {
    if (!this.#hasPeers || plain.length === 0) return;
    try {
      this.context.broadcast({ epochs: await convert(plain, wrap) } satisfies Notice);
    } catch (thrown) {
      this.context.report(thrown);
    }
  }

  #receive(wrapped: Epoch<Wrapped>[]): Promise<void> {
    const isNewer = (epoch: Epoch<unknown>): boolean => {
      const own = this.#epochs.get(epoch.keyEpoch);
      // A key of this tab's options is as new as the tab.
      return rank(epoch) > (own?.key ? (own.version ?? this.openedAtMs - 1) : rank(own));
    };
    return this.#inOrder(async () => {
      for (const epoch of await convert(wrapped.filter(isNewer), unwrap)) if (isNewer(epoch)) this.#keep(epoch);
    });
  }
}

async function convert<From, To>(
  epochs: Epoch<From>[],
  change: (wrapping: CryptoKey, key: From, purpose: string) => Promise<To>,
): Promise<Epoch<To>[]> {
  let wrapping: Promise<CryptoKey> | undefined;
  const converted = epochs.map(async ({ key, ...rest }) => {
    if (!key) return rest;
    wrapping ??= transferKey();
    return { ...rest, key: await change(await wrapping, key, PURPOSE) };
  });
  return Promise.all(converted);
}
