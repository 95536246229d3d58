/** A browser with one database: each page that is opened in it has a real host, over a client that is a fake. */
import type { FromWorker } from "../src/runtime/service.js";
import type { WorkerLike } from "../src/runtime/supervisor.js";
import { Remuda } from "../src/cbqs/remuda.js";
import type { AppendEvent, Item } from "../src/cbqs/types.js";
import type { FakeClient } from "./fakes.js";
import { CONNECT, noWasm, Origin, Tab } from "./fakes.js";

export class Browser {
  readonly origin = new Origin();
  readonly tabs: Tab[] = [];
  readonly #open: Remuda[] = [];

  async open(): Promise<Remuda> {
    const remuda = new Remuda(() => this.#worker(), CONNECT, noWasm);
    this.#open.push(remuda);
    await remuda.open();
    return remuda;
  }

  /** That of the page that was opened last. */
  get client(): FakeClient {
    return this.tabs.at(-1)!.client;
  }

  /** An entry of the outbox stands elsewhere. */
  advance(entry: bigint, change: Partial<AppendEvent>): void {
    this.client.emit(this.origin.advance(entry, change));
  }

  commit(key: string, ...items: Item[]): void {
    this.origin.commit(key, items);
    this.client.emit({ type: "committed", key, lastItem: items.at(-1)!.item });
  }

  async close(): Promise<void> {
    await Promise.all(this.#open.splice(0).map((remuda) => remuda.close()));
  }

  #worker(): WorkerLike {
    const tab = new Tab(this.origin);
    this.tabs.push(tab);
    const worker: WorkerLike = {
      onmessage: null,
      onerror: null,
      postMessage: (message) => {
        const clone = structuredClone(message);
        queueMicrotask(() => tab.life.isDead || tab.host.receive(clone));
      },
      terminate: () => tab.kill(),
    };
    tab.onPost = (data: FromWorker) => queueMicrotask(() => worker.onmessage?.({ data }));
    return worker;
  }
}
