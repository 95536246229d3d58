/** Unsent comments. They are in local storage, so they outlast a reload and all tabs share them. */

export interface Draft {
  text: string;
  quote: string;
}

export class CommentDrafts {
  /** Drafts that the storage has refused. They last until the tab closes. */
  readonly #unstored = new Map<string, Draft>();

  constructor(readonly prefix: string) {}

  get stored(): boolean {
    return this.#unstored.size === 0;
  }

  get(key: string): Draft | null {
    const stored = localStorage.getItem(this.prefix + key);
    return this.#unstored.get(key) ?? (stored === null ? null : JSON.parse(stored));
  }

  /** Null deletes the draft. Throws if the storage is full, and then holds the draft in memory. */
  set(key: string, draft: Draft | null): void {
    this.#unstored.delete(key);
    try {
      if (draft) localStorage.setItem(this.prefix + key, JSON.stringify(draft));
      else localStorage.removeItem(this.prefix + key);
    } catch (cause) {
      if (draft) this.#unstored.set(key, draft);
      throw new Error("This browser could not store your unsent comment. Send it before you close the tab.", { cause });
    }
  }

  keys(start = ""): string[] {
    const stored = Object.keys(localStorage).filter((key) => key.startsWith(this.prefix));
    const keys = new Set([...stored.map((key) => key.slice(this.prefix.length)), ...this.#unstored.keys()]);
    return [...keys].filter((key) => key.startsWith(start));
  }

  /** Gives a moved page the drafts of its former lane. */
  follow(former: string, lane: string): void {
    for (const key of this.keys(former)) {
      const moved = lane + key.slice(former.length);
      if (this.get(moved)) continue;
      this.set(moved, this.get(key));
      this.set(key, null);
    }
  }

  clear(): void {
    for (const key of this.keys()) this.set(key, null);
  }
}
