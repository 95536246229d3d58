/** Finds the pages that use each file of a space. Only pages have the names of files, so this reads them all. */
import type * as Y from "yjs";
import { filesIn } from "../files/address.js";
import { filesOfPage } from "../sharing/page-files.js";
import { contentOf } from "../text.js";
import { PageReader } from "../transfer/page-reader.js";
import { Turn } from "../turn.js";
import type { Workspace } from "../workspace.js";

const PATIENCE_MS = 15_000;
/** The edits within this time are read together. */
const REST_MS = 500;

interface NamedFile {
  name: string;
  /** False if only earlier versions of the page have the file. */
  isInText: boolean;
}

export interface FileUse extends NamedFile {
  lane: string;
  title: string;
}

/** Emits `change` when it has read the pages, and after their later edits. */
export class FileUses extends EventTarget {
  /** `behind` means that a page may lack text on this device. */
  state: "reading" | "behind" | "read" = "reading";
  /** By the file's id, and then by the page's lane. */
  readonly #uses = new Map<string, Map<string, NamedFile>>();

  constructor(private readonly workspace: Workspace) {
    super();
  }

  /** The pages that have the file in their text come first. */
  of(id: string): FileUse[] {
    const uses = [...(this.#uses.get(id) ?? [])].flatMap(([lane, file]) => {
      const page = this.workspace.catalog.page(lane);
      return page && !page.hasLeft ? { ...file, lane, title: page.title } : [];
    });
    return uses.sort((left, right) => Number(right.isInText) - Number(left.isInText));
  }

  /** Reads every page, archived ones included, and follows their edits until `signal` is aborted. */
  async follow(signal: AbortSignal): Promise<void> {
    const { catalog, library } = this.workspace;
    const edited = new Set<string>();
    library.addEventListener("page", (event) => edited.add((event as CustomEvent<string>).detail), { signal });
    await this.#readAll(signal);
    this.dispatchEvent(new Event("change"));
    while (!signal.aborted) {
      const lanes = [...edited].filter((lane) => catalog.page(lane) && library.isOpen(lane));
      edited.clear();
      for (const lane of lanes) this.#note(lane, library.peek(lane));
      if (lanes.length > 0) this.dispatchEvent(new Event("change"));
      await new Promise((resolve) => setTimeout(resolve, REST_MS));
    }
  }

  async #readAll(signal: AbortSignal): Promise<void> {
    const { workspace } = this;
    const pages = workspace.catalog.outline({ withArchived: true });
    const reader = new PageReader(workspace, [...pages], workspace.files.isOnline ? PATIENCE_MS : 0);
    const turn = new Turn();
    try {
      for (const { lane } of pages) {
        if (signal.aborted) return;
        this.#note(lane, await reader.read(lane));
        await turn.share();
      }
    } finally {
      reader.release();
    }
    this.state = reader.isBehind || !workspace.files.isOnline ? "behind" : "read";
  }

  #note(lane: string, doc: Y.Doc): void {
    const inText = new Map(filesIn(contentOf(doc)).map(({ id, name }) => [id, name]));
    for (const { id, name } of filesOfPage(doc)) {
      const pages = this.#uses.get(id) ?? new Map<string, NamedFile>();
      pages.set(lane, { name: inText.get(id) ?? name, isInText: inText.has(id) });
      this.#uses.set(id, pages);
    }
  }
}
