/** One open space: its connection, its tree and its pages. */
import type { Remuda } from "remuda";
import { lanesOf, type RemudaProvider, type Room, UpdateReader } from "remuda/yjs";
import * as Y from "yjs";
import { randomHex } from "./bytes.js";
import { Catalog, type Page } from "./catalog.js";
import { FileStore } from "./files/file-store.js";
import { Outbox } from "./files/outbox.js";
import { type LegacyHead, readLegacyRecords } from "./legacy.js";
import { Library } from "./library.js";
import type { Membership } from "./membership.js";
import { MEMBER_DIGITS } from "./merges/displaced.js";
import { TREE, treeName } from "./names.js";
import { OtherTabs } from "./other-tabs.js";
import { PageIndex } from "./page-index.js";
import { Space } from "./spaces/space.js";
import { reportSnapshot, type StartingTexts, startingTexts } from "./start.js";
import { followTreeGenerations } from "./tree-generation.js";

const REPORT_DELAY_MS = 500;

export class Workspace {
  readonly remuda: Promise<Remuda>;
  readonly library: Library;
  /** Syncs the tree. Its awareness carries the cursors of all pages. */
  readonly tree: RemudaProvider;
  readonly catalog: Catalog;
  readonly files: FileStore;
  /** The pages among `lateEdits` whose edits cannot follow them. */
  strandedEdits: Page[] = [];
  #index: PageIndex | undefined;
  #otherTabs: OtherTabs | undefined;
  readonly #legacyHead: LegacyHead | null;
  readonly #closing = new AbortController();
  readonly closed: AbortSignal = this.#closing.signal;

  constructor(
    readonly membership: Membership,
    readonly space: Space,
    texts: StartingTexts,
  ) {
    this.remuda = space.connect();
    this.library = new Library(this.remuda, texts);
    const [document, awareness] = membership.info.lanes;
    const generation = space.remembered.get("tree") ?? 0;
    const room = document && awareness ? { document, awareness } : treeName(generation);
    this.tree = this.library.open(document ?? TREE, room, { presence: true });
    this.catalog = new Catalog(this.tree.doc, membership.me.holderKey.slice(0, MEMBER_DIGITS));
    this.files = new FileStore(this.remuda, this.tree, new Outbox(space.storageName), {
      mayWrite: () => space.mayWrite,
      nameOf: (person) => membership.directory.nameOfDeleter(person),
      sendToServer: (id, content) => membership.service.returnFile(space.id, id, content),
    });
    const start = membership.remembered.get("start");
    this.#legacyHead = start && "signed" in start ? start : null;
    this.library.addEventListener("edit", (event) => {
      const lane = (event as CustomEvent<string>).detail;
      if (this.isUntouchedSample(lane)) this.catalog.markEdited(lane);
      this.catalog.markWritten(lane);
    });
    if (membership.info.kind === "demo") this.#reportSnapshots();
    else followTreeGenerations(this, generation);
  }

  /** `hasSamples` applies to a demo wiki that nobody has opened yet. */
  static async open(membership: Membership, { hasSamples = true } = {}): Promise<Workspace> {
    return new Workspace(membership, new Space(membership), await startingTexts(membership, hasSamples));
  }

  /** The package stores documents for one device and stream, so the index is for those too. */
  get index(): PageIndex {
    const { device } = this.membership;
    const scope = async (): Promise<string> => `${device} ${(await lanesOf(await this.remuda, TREE)).document}`;
    this.#index ??= new PageIndex(this.space.storageName, scope());
    return this.#index;
  }

  /** It starts with its first use, so a wiki that is open only as the target of a move has none. */
  get otherTabs(): OtherTabs {
    this.#otherTabs ??= new OtherTabs(this);
    return this.#otherTabs;
  }

  page(lane: string): RemudaProvider {
    return this.library.open(lane, this.roomOf(lane));
  }

  roomOf(lane: string): Room {
    return this.catalog.page(lane)?.room ?? { document: lane, awareness: this.membership.info.lanes[1] ?? lane };
  }

  /** A page's document, for reading. This opens the page, unless it is a sample that nobody has edited. */
  read(lane: string): Y.Doc {
    return this.isUntouchedSample(lane) ? this.library.peek(lane) : this.page(lane).doc;
  }

  /** False while a page that has text, or may have some, has none on this device. */
  hasArrived(lane: string): boolean {
    const { isWritten, movedTo } = this.catalog.page(lane) ?? {};
    if (isWritten === false || movedTo || !this.isEmpty(lane)) return true;
    if (isWritten) return false;
    return this.library.isOpen(lane)
      ? this.page(lane).synced || this.page(lane).durable !== null
      : this.index.summaries.has(lane);
  }

  hasUnsent(lane: string): boolean {
    const isPending = this.library.isOpen(lane) && this.page(lane).pendingDurable > 0;
    return isPending || this.lateEdits.some((page) => page.lane === lane);
  }

  /** The pages that moved before this member's last edits to them were sent. */
  get lateEdits(): Page[] {
    const refused = this.library.entries.flatMap(([lane, it]) => (it.saveError && it.pendingDurable > 0 ? lane : []));
    // After a restore, the old lane may be open again. It then takes the edits, but nobody reads them there.
    const lanes = new Set([...refused, ...(this.space.remembered.get("late") ?? [])]);
    return [...lanes].flatMap((lane) => this.catalog.page(lane) ?? []).filter(({ movedTo }) => movedTo !== null);
  }

  /** Whether this device has nothing of a page. */
  isEmpty(lane: string): boolean {
    if (this.library.isOpen(lane)) return this.page(lane).doc.store.clients.size === 0;
    return !this.isUntouchedSample(lane) && (this.index.summaries.get(lane)?.isEmpty ?? true);
  }

  isUntouchedSample(lane: string): boolean {
    const page = this.catalog.page(lane);
    return !this.#legacyHead && page?.room === null && !page.isEdited;
  }

  /** A lane for a new page. It derives from a random name, so pages created offline cannot collide. */
  async newLane(): Promise<{ lane: string; room: string }> {
    const room = randomHex();
    const { document: lane } = await lanesOf(await this.remuda, room);
    return { lane, room };
  }

  /** Returns the new page's lane. */
  async addPage(title: string, parent: string | null): Promise<string> {
    const { lane, room } = await this.newLane();
    this.catalog.add(lane, title, parent, room);
    return lane;
  }

  /** Shows and resends the records of release c33c22d that the provider may have deleted. Safe to repeat. */
  async importLegacyRecords(): Promise<void> {
    const { remembered, info } = this.membership;
    const [tree, , ...pages] = info.lanes;
    if (!tree || !remembered.get("info")) return;
    const [remuda, reader] = [await this.remuda, new UpdateReader()];
    const records = await readLegacyRecords(remuda, [tree, ...pages], this.#legacyHead?.reached);
    for (const { lane, payload } of records) {
      const [provider, update] = [this.page(lane), reader.take(payload)];
      await provider.whenLoaded;
      if (update) Y.applyUpdate(provider.doc, update, provider);
      if (this.isUntouchedSample(lane)) this.catalog.markEdited(lane);
    }
    // A moved page's lane is closed.
    for (const record of records.filter(({ lane }) => !this.catalog.page(lane)?.movedTo)) {
      await (await remuda.append(record)).durable;
    }
    remembered.delete("info");
  }

  /**
   * The provider cannot tell which lanes lost records before the upgrade from release c33c22d, so it reports them all.
   * Those pages continue from the release's snapshot. A browser that has later edits adds them when it next connects.
   */
  acceptLegacyGaps(accepted: () => void): void {
    const { info } = this.membership;
    if (!this.#legacyHead) return;
    this.library.addEventListener("status", () => {
      for (const provider of this.library.providers) {
        const isMissing = provider.historyError?.code === "client/history-missing";
        if (!isMissing || provider.durable || !info.lanes.includes(provider.roomname)) continue;
        provider.acceptGap();
        accepted();
      }
    });
  }

  /** Resolves when the page must start again. */
  async whenOutdated(): Promise<void> {
    const remuda = await this.remuda;
    await new Promise<unknown>((resolve) => {
      const look = (): unknown => remuda.status.halted?.code === "client/stream-changed" && resolve(null);
      remuda.addEventListener("status", look);
      this.membership.addEventListener("readmitted", resolve);
      look();
    });
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.files.close();
    this.library.close();
    const [opened] = await Promise.allSettled([this.remuda]);
    if (opened.status === "fulfilled") await opened.value.close();
  }

  #reportSnapshots(): void {
    let timer: ReturnType<typeof setTimeout>;
    const warn = (error: unknown): void => console.warn("The snapshot time was not updated.", error);
    this.library.addEventListener("snapshot", () => {
      clearTimeout(timer);
      timer = setTimeout(() => reportSnapshot(this.membership.service).catch(warn), REPORT_DELAY_MS);
    });
  }
}
