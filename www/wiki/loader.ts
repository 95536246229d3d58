/** Opens the pages that are new to this device or have changed, so that each is searchable and available offline. */
import type { Remuda } from "remuda";
import type { RemudaProvider } from "remuda/yjs";
import { byTestId, say } from "../shared/dom.js";
import { Closer } from "./closer.js";
import { Heads } from "./heads.js";
import type { ImportedPages } from "./imported-pages.js";
import { showError } from "./note.js";
import type { Search } from "./search.js";
import type { Workspace } from "./workspace.js";

/** The pages that download together. A page that the member opens meanwhile waits only for these. */
const WAVE = 128;
/** The next wave waits while more pages than this are open, so that memory does not grow with the wiki. */
const MAX_OPEN = 2 * WAVE;
const SWEEP_MS = 500;
/** The longest time that a document holds up later ones. */
const PATIENCE_MS = 10_000;
/** A load that ends within this time shows no progress. */
const QUICK_MS = 400;
const RETRY_MS = 15_000;
/** The live records can miss an edit around a reconnection, so all pages are compared again after this time. */
const RECHECK_MS = 30 * 60_000;

/** All spaces share one progress bar. */
let drawing: Loader | null = null;

export class Loader {
  /** Resolves when the tree and the page on screen have arrived, or cannot arrive now. */
  readonly whenFirstShown: Promise<unknown>;
  /** Resolves when the same holds for every page that the tree had by then. */
  readonly whenLoaded: Promise<void>;
  readonly #heads: Heads;
  readonly #closer: Closer;
  /** The pages to open, and those that are arriving. */
  readonly #due = new Set<string>();
  #running: Promise<void> | null = null;
  #showsProgress = false;
  #isListening = false;
  #recheck: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly workspace: Workspace,
    search: Search,
    private readonly imported: ImportedPages,
  ) {
    this.#heads = new Heads(workspace);
    this.#closer = new Closer(workspace, search, this.#heads);
    this.whenFirstShown = this.#loadFirst();
    this.whenLoaded = this.whenFirstShown.then(() => this.#start());
  }

  async #loadFirst(): Promise<void> {
    const { tree, library } = this.workspace;
    await whenArrived(tree);
    // The page on screen is opened in the turn after the tree has changed.
    await pause(0);
    await Promise.all(library.providers.filter((provider) => provider !== tree).map(whenArrived));
  }

  async #start(): Promise<void> {
    const { catalog, index, library } = this.workspace;
    const [remuda] = await Promise.all([this.workspace.remuda, index.whenLoaded]);
    const loadNew = (lanes: string[] | null): Promise<void> =>
      this.#load((lanes ?? this.#all).filter((lane) => !index.summaries.has(lane) && !catalog.page(lane)?.hasLeft));
    catalog.watch(loadNew);
    library.addEventListener("edit", (event) => this.#heads.outdate((event as CustomEvent<string>).detail));
    let wasConnected = false;
    const follow = (): void => {
      const isConnected = remuda.status.connection === "open";
      if (isConnected && !wasConnected) void this.#compare(remuda);
      wasConnected = isConnected;
    };
    remuda.addEventListener("status", follow);
    follow();
    this.#sweep().catch(showError);
    await this.#load(this.#all.filter((lane) => !index.summaries.get(lane)?.version));
  }

  async #sweep(): Promise<void> {
    while (!this.workspace.closed.aborted) {
      this.imported.sendMore();
      this.#draw();
      await pause(SWEEP_MS);
      await this.#closer.sweep();
    }
    this.#due.clear();
    this.#draw();
  }

  /** A page with missing history stays open, and must not hold up the others. */
  get #isFull(): boolean {
    return this.workspace.library.providers.filter(({ historyError }) => !historyError).length > MAX_OPEN;
  }

  get #all(): string[] {
    return this.workspace.catalog.all.map(({ lane }) => lane);
  }

  /** Opens the pages that have changed since this device noted them. */
  async #compare(remuda: Remuda): Promise<void> {
    if (this.workspace.closed.aborted) return;
    const { summaries } = this.workspace.index;
    if (!this.#isListening && remuda.status.connection === "open") void this.#listen(remuda);
    const known = this.#all.filter((lane) => summaries.has(lane));
    const hasAnswered = await this.#heads.fetch(known);
    clearTimeout(this.#recheck);
    this.#recheck = setTimeout(() => this.#compare(remuda), hasAnswered && this.#isListening ? RECHECK_MS : RETRY_MS);
    if (hasAnswered)
      await this.#load(known.filter((lane) => summaries.get(lane)?.version !== this.#heads.of(lane)?.version));
  }

  /** Opens each page that a teammate writes in. */
  async #listen(remuda: Remuda): Promise<void> {
    this.#isListening = true;
    try {
      for await (const { lane } of remuda.tail({ lanes: "all" })) {
        const page = this.#heads.outdate(lane);
        if (!page) continue;
        this.workspace.page(page);
        this.#closer.touch(page, true);
      }
    } catch (error) {
      console.warn("The wiki stopped following other pages, and will try again.", error);
      clearTimeout(this.#recheck);
      this.#recheck = setTimeout(() => this.#compare(remuda), RETRY_MS);
    }
    this.#isListening = false;
  }

  async #load(lanes: string[]): Promise<void> {
    const { workspace } = this;
    for (const lane of lanes)
      if (!workspace.isUntouchedSample(lane) && !workspace.library.isOpen(lane) && !workspace.index.unsent.has(lane))
        this.#due.add(lane);
    if (this.#due.size > 0) this.#running ??= this.#loadDue();
    await this.#running;
  }

  async #loadDue(): Promise<void> {
    const timer = setTimeout(() => {
      this.#showsProgress = true;
      this.#draw();
    }, QUICK_MS);
    const load = async (lane: string): Promise<void> => {
      await whenArrived(this.workspace.page(lane));
      this.#due.delete(lane);
      this.#draw();
    };
    while (this.#due.size > 0)
      await (this.#isFull ? pause(SWEEP_MS) : Promise.all([...this.#due].slice(0, WAVE).map(load)));
    clearTimeout(timer);
    [this.#running, this.#showsProgress] = [null, false];
    this.#draw();
  }

  #draw(): void {
    const { catalog, index, closed } = this.workspace;
    const isShown = !closed.aborted && (this.#showsProgress || index.unsent.size > 0);
    if (drawing ? drawing !== this : !isShown) return;
    drawing = isShown ? this : null;
    byTestId("loading").hidden = !isShown;
    if (!isShown) return;
    const done = Math.max(0, catalog.size - (this.#showsProgress ? this.#due.size : index.unsent.size));
    say(byTestId("loading-text"), `${this.#showsProgress ? "Loading" : "Sending"} pages: ${done} of ${catalog.size}`);
    Object.assign(byTestId<HTMLProgressElement>("loading-bar"), { max: catalog.size, value: done });
  }
}

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Waits until a document is stored or downloaded, or cannot be now. */
async function whenArrived(provider: RemudaProvider): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise((resolve) => {
    timer = setTimeout(resolve, PATIENCE_MS);
  });
  // The badge reports a document's errors.
  const wait = (step: Promise<void>): Promise<unknown> => Promise.race([Promise.allSettled([step]), late]);
  await wait(provider.whenLoaded);
  if (provider.durable === null && navigator.onLine) await wait(provider.whenSynced);
  clearTimeout(timer);
}
