/** Reads the pages of an export in their order, and holds only a few of them open. */
import type * as Y from "yjs";
import type { Page } from "../catalog.js";
import type { Workspace } from "../workspace.js";
import { catchUp } from "./catch-up.js";

const WAVE = 64;

export class PageReader {
  /** Whether a page was read that may lack text. */
  isBehind = false;
  readonly #holds = new Map<string, () => void>();

  constructor(
    private readonly workspace: Workspace,
    private readonly unread: Page[],
    private patienceMs: number,
  ) {}

  readonly read = async (lane: string): Promise<Y.Doc> => {
    if (!this.#holds.has(lane)) await this.#openWave();
    this.isBehind ||= !this.workspace.hasArrived(lane);
    return this.workspace.read(lane);
  };

  release(): void {
    for (const release of this.#holds.values()) release();
    this.#holds.clear();
  }

  async #openWave(): Promise<void> {
    const { workspace } = this;
    this.release();
    const lanes = this.unread.splice(0, WAVE).map(({ lane }) => lane);
    for (const lane of lanes) this.#holds.set(lane, workspace.library.hold("transfer", lane));
    const providers = lanes.filter((lane) => !workspace.isUntouchedSample(lane)).map((lane) => workspace.page(lane));
    const behind = await catchUp(providers, this.patienceMs);
    this.isBehind ||= behind.length > 0;
    // The connection is gone, so later waves would wait in vain.
    if (behind.length === WAVE) this.patienceMs = 0;
  }
}
