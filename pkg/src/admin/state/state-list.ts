/** A list in the owner's state that only grows. An append rewrites one page, however long the list is. */
import type { StateFile, StreamState } from "./state.js";

/** It is part of the stored format. */
const PAGE_ITEMS = 64;

type Page = StreamState & { items?: string[]; fullPages?: number };

export class StateList {
  /** `fileOf` gives the entry of a full page, or of the open page. */
  constructor(private readonly fileOf: (page: number | "open") => Promise<StateFile>) {}

  async add(item: string): Promise<void> {
    const open = await this.fileOf("open");
    for (;;) {
      const full = await open.change((page: Page) => {
        const { items = [], fullPages = 0 } = page;
        if (items.includes(item)) return null;
        if (items.length >= PAGE_ITEMS) return { items, number: fullPages };
        page.items = [...items, item];
        return null;
      });
      if (!full) return;
      // A full page no longer changes, so all writers store the same copy.
      await (await this.fileOf(full.number)).change((page: Page) => {
        page.items = full.items;
      });
      await open.change((page: Page) => {
        if ((page.fullPages ?? 0) === full.number) Object.assign(page, { items: [], fullPages: full.number + 1 });
      });
    }
  }

  /** Stores the open page in today's version. A release that cannot read it can add no item. */
  async rewrite(): Promise<void> {
    await (await this.fileOf("open")).change(() => undefined);
  }

  async isEmpty(): Promise<boolean> {
    const { items }: Page = await (await this.fileOf("open")).load();
    return items === undefined;
  }

  /** Each item once, oldest first. */
  async all(): Promise<string[]> {
    const { items = [], fullPages = 0 }: Page = await (await this.fileOf("open")).load();
    const all: string[] = [];
    for (let number = 0; number < fullPages; number++) {
      const page: Page = await (await this.fileOf(number)).load();
      all.push(...(page.items ?? []));
    }
    return [...new Set([...all, ...items])];
  }
}
