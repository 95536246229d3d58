/** The provider's latest word on each page. It only chooses the pages to open, and the package verifies those. */
import { type DocumentHead, documentHeads, lanesOf, type RemudaProvider } from "remuda/yjs";
import type { Workspace } from "./workspace.js";

const CHECK_MS = 100;

export class Heads {
  readonly #heads = new Map<string, DocumentHead>();
  /** A page is named by its first lane. In a stream that was recovered or moved, another lane can hold it. */
  readonly #lanes = new Map<string, string>();
  readonly #pages = new Map<string, string>();

  constructor(private readonly workspace: Workspace) {}

  of(page: string): DocumentHead | undefined {
    return this.#heads.get(page);
  }

  laneOf(page: string): string {
    return this.#lanes.get(page) ?? this.workspace.index.summaries.get(page)?.lane ?? "";
  }

  /** A lane has a new record. Returns its page, if it has one. */
  outdate(lane: string): string | undefined {
    const page = this.#pages.get(lane) ?? this.workspace.catalog.page(lane)?.lane;
    if (page) this.#heads.delete(page);
    return page;
  }

  /** Resolves to whether the provider has answered. */
  async fetch(pages: readonly string[]): Promise<boolean> {
    try {
      const remuda = await this.workspace.remuda;
      if (remuda.status.connection !== "open") return false;
      for (const page of pages) {
        const lane = this.laneOf(page) || (await lanesOf(remuda, this.workspace.roomOf(page))).document;
        this.#lanes.set(page, lane);
        this.#pages.set(lane, page);
      }
      const heads = await documentHeads(
        remuda,
        pages.map((page) => this.laneOf(page)),
      );
      for (const [at, head] of heads.entries()) this.#heads.set(pages[at] as string, head);
      return true;
    } catch (error) {
      console.warn("The provider did not say which pages have changed.", error);
      return false;
    }
  }
}

/** Whether a document has every edit up to this head. */
export function hasReached({ durable }: RemudaProvider, { last }: DocumentHead): boolean {
  if (!last || !durable) return !last;
  return durable.brokerEpoch === last.brokerEpoch
    ? (durable.sequence ?? -1n) >= last.sequence
    : durable.brokerEpoch > last.brokerEpoch;
}

/** Waits until a synced document has the edits that are saved by now. Throws the document's error. */
export async function whenCurrent(provider: RemudaProvider): Promise<void> {
  const [head] = provider.remuda ? await documentHeads(provider.remuda, [provider.roomname]) : [];
  while (head && !hasReached(provider, head)) {
    if (provider.error) throw provider.error;
    await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
  }
}
