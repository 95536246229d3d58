/** Opens every page, so that each is searchable and available offline. The page on screen comes first. */
import type { RemudaProvider } from "remuda/yjs";
import { byTestId, say } from "../shared/dom.js";
import type { Workspace } from "./workspace.js";

/** The pages that download together. A page that the member opens meanwhile waits only for these. */
const WAVE = 128;
/** The longest time that a document holds up later ones. */
const PATIENCE_MS = 10_000;
/** A load that ends within this time shows no progress. */
const QUICK_MS = 400;

export class Loader {
  /** Resolves when the tree and the page on screen have arrived, or cannot arrive now. */
  readonly whenFirstShown: Promise<unknown>;
  /** Resolves when the same holds for every page that the tree had by then. */
  readonly whenLoaded: Promise<void>;
  readonly #opened = new Set<string>();
  #missing = 0;
  #isRunning = true;
  #showsProgress = false;

  constructor(private readonly workspace: Workspace) {
    const first = this.#loadFirst();
    this.whenFirstShown = first;
    this.whenLoaded = first.then((stored) => this.#loadRest(stored));
    workspace.catalog.watch(() => this.#isRunning || void this.#loadRest([false]));
  }

  async #loadFirst(): Promise<boolean[]> {
    const { tree, library } = this.workspace;
    const wasStored = await whenArrived(tree);
    // The page on screen is opened in the turn after the tree has changed.
    await new Promise((resolve) => setTimeout(resolve));
    const pages = library.providers.filter((provider) => provider !== tree);
    return [wasStored, ...(await Promise.all(pages.map(whenArrived)))];
  }

  /** `before` says for each document that was loaded last whether this device had it. */
  async #loadRest(before: boolean[]): Promise<void> {
    this.#isRunning = true;
    const timer = setTimeout(() => {
      this.#showsProgress = true;
      this.#draw();
    }, QUICK_MS);
    for (let [waiting, stored] = [this.#waiting(), before]; waiting.length > 0; waiting = this.#waiting()) {
      this.#missing = waiting.length;
      // A device that has those probably has the others, which then share one request.
      const wave = stored.every(Boolean) ? waiting : waiting.slice(0, WAVE);
      stored = await Promise.all(wave.map((lane) => this.#load(lane)));
    }
    clearTimeout(timer);
    this.#isRunning = this.#showsProgress = false;
    this.#draw();
  }

  #waiting(): string[] {
    const { workspace } = this;
    const lanes = workspace.catalog.all.map(({ lane }) => lane);
    return lanes.filter((lane) => !this.#opened.has(lane) && !workspace.isUntouchedSample(lane));
  }

  /** Resolves to whether this device had the page. */
  async #load(lane: string): Promise<boolean> {
    this.#opened.add(lane);
    const wasStored = await whenArrived(this.workspace.page(lane));
    this.#missing -= 1;
    this.#draw();
    return wasStored;
  }

  #draw(): void {
    const { size } = this.workspace.catalog;
    const loaded = Math.max(0, size - this.#missing);
    byTestId("loading").hidden = !this.#showsProgress;
    if (!this.#showsProgress) return;
    say(byTestId("loading-text"), `Loading pages: ${loaded} of ${size}`);
    Object.assign(byTestId<HTMLProgressElement>("loading-bar"), { max: size, value: loaded });
  }
}

/** Waits until a document is stored or downloaded, or cannot be now. Resolves to whether it needed no download. */
async function whenArrived(provider: RemudaProvider): Promise<boolean> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise((resolve) => {
    timer = setTimeout(resolve, PATIENCE_MS);
  });
  // The badge reports a document's errors.
  const wait = (step: Promise<void>): Promise<unknown> => Promise.race([Promise.allSettled([step]), late]);
  await wait(provider.whenLoaded);
  const isStored = provider.durable !== null;
  if (!isStored && navigator.onLine) await wait(provider.whenSynced);
  clearTimeout(timer);
  return isStored;
}
