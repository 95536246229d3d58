/**
 * Copies one page's title, text and files to the stream of a guest link, and follows the page's verified edits.
 * The copy is written anew, so it has no comment, version, name or earlier text.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Remuda } from "remuda";
import type { StreamAdmin } from "remuda/admin";
import { deleteFile } from "remuda/files";
import { RemudaProvider } from "remuda/yjs";
import * as Y from "yjs";
import { filesIn } from "../wiki/files/address.js";
import { FileIndex } from "../wiki/files/file-index.js";
import { GUEST_PAGE, GuestCopy } from "../wiki/sharing/guest-copy.js";
import { type SpaceClient, unlessStuck } from "../wiki/sharing/space-client.js";
import { contentOf } from "../wiki/text.js";

/** The edits within this time reach guests together. */
const ROUND_MS = 250;

export class Mirror {
  hasEnded = false;
  #hasPage = false;
  #isDue = true;
  #original: RemudaProvider | undefined;
  readonly #first: Promise<void>;
  readonly #changed = (): void => {
    this.#isDue = true;
  };

  constructor(
    useSource: (task: (source: SpaceClient) => Promise<void>) => Promise<void>,
    private readonly lane: string,
    target: StreamAdmin,
    private readonly mayPublish: () => boolean,
  ) {
    this.#first = new Promise((resolve, reject) => {
      useSource(async (source) => this.#run(source, await target.connect(), resolve)).then(resolve, (error) => {
        if (!this.hasEnded) console.error("A guest link stopped following its page, and starts again.", error);
        this.close();
        reject(error);
      });
    });
  }

  /** Waits for the first copy. False while the page is archived or unknown. */
  async hasPage(): Promise<boolean> {
    await this.#first;
    return this.#hasPage;
  }

  close(): void {
    this.hasEnded = true;
  }

  async #run(source: SpaceClient, target: Remuda, onCurrent: () => void): Promise<void> {
    const copy = new RemudaProvider(target, GUEST_PAGE, new Y.Doc(), { presence: false });
    source.tree.doc.on("update", this.#changed);
    try {
      await unlessStuck(source.tree, source.tree.whenSynced);
      await unlessStuck(copy, copy.whenSynced);
      while (!this.hasEnded) {
        const error = source.tree.error ?? this.#original?.error;
        if (error) throw error;
        if (this.#isDue) await this.#publish(source, target, copy);
        onCurrent();
        await pause(ROUND_MS);
      }
    } finally {
      source.tree.doc.off("update", this.#changed);
      this.#original?.doc.destroy();
      // The next start copies the page again.
      await target.close({ discard: true });
      copy.doc.destroy();
    }
  }

  async #publish(source: SpaceClient, target: Remuda, copy: RemudaProvider): Promise<void> {
    this.#isDue = false;
    const page = source.catalog.page(this.lane);
    if (!page || page.isArchived || page.hasLeft) {
      this.#hasPage = false;
      return;
    }
    if (!this.#original) {
      this.#original = await source.read(page);
      this.#original.doc.on("update", this.#changed);
    }
    if (!this.mayPublish()) return;
    const content = contentOf(this.#original.doc);
    new GuestCopy(copy.doc).write({ title: page.title, content });

    const files = new FileIndex(copy.doc);
    const wanted = filesIn(content).map(({ id }) => id);
    for (const id of wanted) await source.copyFile(id, target, files);
    const unused = [...files.references].filter(([id]) => !wanted.includes(id));
    for (const [id] of unused) files.references.delete(id);
    await unlessStuck(copy, copy.whenDurable());
    for (const [, reference] of unused) await deleteFile(target, reference);
    this.#hasPage = true;
  }
}
