/**
 * Copies one page's title, text and files to the stream of a guest link, and follows the page's verified edits.
 * The copy is written anew, so it has no comment, version or name.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { StreamAdmin } from "remuda/admin";
import type { RemudaProvider } from "remuda/yjs";
import { whenCurrent } from "../wiki/heads.js";
import { textForGuests } from "../wiki/sharing/guest-text.js";
import { type SpaceClient, unlessStuck } from "../wiki/sharing/space-client.js";
import { contentOf } from "../wiki/text.js";
import { GuestStream } from "./guest-stream.js";

/** The edits within this time reach guests together. */
const ROUND_MS = 250;

export class Mirror {
  hasEnded = false;
  /** The lane of the copy. Null while the page is archived or unknown. */
  #copy: string | null = null;
  #isDue = true;
  #original: RemudaProvider | undefined;
  /** The callers of `eraseEarlier` that wait for the next round. */
  readonly #waiting: (() => void)[] = [];
  readonly #first: Promise<void>;
  readonly #running: Promise<void>;
  readonly #changed = (): void => {
    this.#isDue = true;
  };

  constructor(
    useSource: (task: (source: SpaceClient) => Promise<void>) => Promise<void>,
    private readonly lane: string,
    target: StreamAdmin,
    private readonly mayPublish: () => boolean,
  ) {
    let onCurrent: () => void;
    const current = new Promise<void>((resolve) => {
      onCurrent = resolve;
    });
    this.#running = useSource(async (source) => {
      await this.#run(source, new GuestStream(target, await target.connect()), onCurrent);
    });
    this.#running.catch((error: unknown) => {
      if (!this.hasEnded) console.error("A guest link stopped following its page, and starts again.", error);
      this.close();
    });
    this.#first = Promise.race([current, this.#running]);
  }

  /** Waits for the first copy, and resolves to its lane. Null while the page is archived or unknown. */
  async copy(): Promise<string | null> {
    await this.#first;
    return this.#copy;
  }

  /** Resolves to true when the stream has only the page as it is saved now, and to false if the mirror ends first. */
  eraseEarlier(): Promise<boolean> {
    const erased = new Promise<boolean>((resolve) => this.#waiting.push(() => resolve(true)));
    return Promise.race([erased, this.#running.then(() => false)]);
  }

  close(): void {
    this.hasEnded = true;
  }

  async #run(source: SpaceClient, target: GuestStream, onCurrent: () => void): Promise<void> {
    source.tree.doc.on("update", this.#changed);
    try {
      await unlessStuck(source.tree, source.tree.whenSynced);
      while (!this.hasEnded) {
        const error = source.tree.error ?? this.#original?.error;
        if (error) throw error;
        const waiting = this.#waiting.splice(0);
        if (waiting.length > 0) await this.#catchUp(source);
        if (this.hasEnded || !this.mayPublish()) return;
        if (this.#isDue) await this.#publish(source, target);
        if (waiting.length > 0) await target.eraseEarlier();
        this.#copy &&= target.lane;
        for (const done of waiting) done();
        onCurrent();
        await pause(ROUND_MS);
      }
    } finally {
      this.close();
      source.tree.doc.off("update", this.#changed);
      this.#original?.doc.destroy();
      await target.close();
    }
  }

  /** Waits for the edits that are saved by now. A member may send the link right after a deletion. */
  async #catchUp({ tree }: SpaceClient): Promise<void> {
    await whenCurrent(tree);
    if (this.#original) await whenCurrent(this.#original);
  }

  async #publish(source: SpaceClient, target: GuestStream): Promise<void> {
    this.#isDue = false;
    const page = source.catalog.page(this.lane);
    if (!page || page.isArchived || page.hasLeft) {
      this.#copy = null;
      return;
    }
    if (!this.#original) {
      this.#original = await source.read(page);
      this.#original.doc.on("update", this.#changed);
    }
    const content = await textForGuests(page, contentOf(this.#original.doc));
    if (!this.mayPublish()) return;
    await target.write({ title: page.title, content }, source);
    this.#copy = target.lane;
  }
}
