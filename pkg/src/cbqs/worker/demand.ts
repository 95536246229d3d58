/** In the leader: how many leases each tab is ready to take. The engine gets their sum as credit. */
import type { Client } from "../../../generated/client/remuda_client.js";

/** A count of leases, and the last lease that the asker has seen. Leases on their way to it are part of the count. */
export type Wanted = [count: number, last: string];

interface Tab {
  count: number;
  /** The leases that were sent after the tab's `last`. */
  unseen: string[];
}

const remaining = ({ count, unseen }: Tab): number => Math.max(0, count - unseen.length);

export class Demand {
  readonly #client: Pick<Client, "demand">;
  readonly #groups = new Map<string, { last: string; tabs: Map<string | symbol, Tab> }>();

  constructor(client: Pick<Client, "demand">) {
    this.#client = client;
  }

  set(key: string, tab: string, [count, last]: Wanted): void {
    const group = this.#groups.get(key) ?? { last: "", tabs: new Map() };
    const unseen = group.tabs.get(tab)?.unseen ?? [];
    group.tabs.set(tab, { count, unseen: unseen.slice(unseen.indexOf(last) + 1) });
    this.#groups.set(key, group);
    this.#send(key);
  }

  close(key: string, tab: string | symbol): void {
    const tabs = this.#groups.get(key)?.tabs;
    tabs?.delete(tab);
    if (tabs?.size) this.#send(key);
    else this.#groups.delete(key);
  }

  /** Counts a lease, and returns the tab whose turn it is. An unreadable one goes to no tab, so another is requested. */
  route(key: string, lease: string, isReadable: boolean): string | symbol | undefined {
    const group = this.#groups.get(key);
    if (!group) return;
    const tabs = isReadable ? [...group.tabs] : [];
    const [name, tab] = tabs.find(([, one]) => remaining(one)) ?? tabs[0] ?? [];
    if (name && tab) {
      tab.unseen.push(lease);
      group.tabs.delete(name);
      group.tabs.set(name, tab);
    }
    group.last = lease;
    this.#send(key);
    return name;
  }

  #send(key: string): void {
    const { last = "", tabs = [] } = this.#groups.get(key) ?? {};
    let count = 0;
    for (const [, tab] of tabs) count += remaining(tab);
    this.#client.demand(key, count, last);
  }
}
