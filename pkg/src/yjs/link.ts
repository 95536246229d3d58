import type { RemudaError } from "../common/error.js";
import { Journal } from "../documents/journal.js";
import type { RowStore } from "../documents/row-store.js";
import type { Document } from "./document.js";
import { History } from "./history.js";
import { OutboxCopy } from "./outbox.js";
import { Publisher } from "./publisher.js";
import type { Replica } from "./replica.js";
import { Sender } from "./sender.js";
import { isAttached } from "./state.js";
import type { Stream } from "./stream.js";
import { TabRows } from "./tab-rows.js";
import { UnsentEdits } from "./unsent-edits.js";

/** A stream with its attached documents. `Hub` implements it. */
export interface Links extends Stream {
  readonly attached: ReadonlySet<Link>;
  readonly usesOutline: boolean;
  readonly prover: { wake(): void; wantsOutline(link: Link): boolean } | undefined;
  follow(link: Link): void;
  detach(link: Link, failure?: RemudaError): void;
  /** Takes the lanes that a verified order has erased. */
  erase(lanes: ReadonlySet<string>): void;
  /** Lets documents catch up again. */
  wake(): void;
}

/** The parts that do the I/O of one document. They report to the document, which decides its state. */
export class Link<Owner extends Links = Links> {
  readonly replica: Replica;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly history: History;
  readonly sender: Sender;
  readonly outbox: OutboxCopy;
  readonly tabRows: TabRows;

  constructor(
    readonly document: Document,
    readonly stream: Owner,
    store: RowStore,
    readonly lane: string,
    readonly awareness?: { lane: string; nonce: string | undefined },
  ) {
    this.replica = document.replica;
    this.journal = new Journal(store, lane, document);
    this.publisher = new Publisher(
      document,
      stream,
      lane,
      () => stream.usesOutline && stream.prover?.wantsOutline(this),
    );
    this.history = new History(document, stream, lane, this.publisher, () => stream.prover?.wake());
    this.sender = new Sender(document, stream, lane, this.history);
    this.outbox = new OutboxCopy(document, stream, lane);
    this.tabRows = new TabRows(document, this.journal, lane);
  }

  /** The last edits of a provider that was just destroyed may not be stored yet, so they are taken from `others`. */
  async load(others: Iterable<Link>): Promise<void> {
    const recent = [...others].flatMap((it) => (it !== this && it.lane === this.lane ? it.document.edits.own : []));
    const unsent = UnsentEdits.of(this.stream.remuda);
    unsent.add(this.document);
    const isMarked = await this.document.load(this, recent, () => this.outbox.import());
    if (isMarked || this.document.isErased) this.history.erase();
    unsent.loaded(this.lane);
  }

  changed(): void {
    this.history.requeueLost();
    this.document.settleUnaccepted(this.history.isCaughtUp);
    this.sender.schedule();
    this.journal.check();
    this.publisher.schedule();
    this.outbox.schedule();
    this.tabRows.schedule();
    if (this.document.hasEdited) this.stream.remuda.unsent.changed();
  }

  /** Ends the back-off of receiving and sending. */
  retry(): void {
    this.document.apply("hurry");
    this.sender.retry();
  }

  /**
   * Stores and sends the remaining edits and publishes a snapshot, as far as that is possible now. Then it closes.
   * Returns what prevented it, other than being offline.
   */
  async finish(publishes: boolean, onStored?: () => void): Promise<RemudaError | undefined> {
    const { document, stream, publisher, replica, journal } = this;
    const obstacle = ({ failure, setback } = document.state): RemudaError | undefined =>
      failure ?? this.sender.refusal ?? (document.pending > 0 ? undefined : (setback?.error ?? publisher.error));
    const until = (isDone: () => boolean): Promise<void> =>
      document.until(() => isDone() || !isAttached(document.state) || stream.isOffline || obstacle());
    if (isAttached(document.state) && document.pending > 0 && !this.history.isCurrent) this.outbox.write();
    await document.until(() => document.isStored || document.isErased || journal.error);
    if (journal.error && !document.isStored) document.report(journal.error);
    await document.until(() => document.isStored || document.isErased || journal.store.hasEnded);
    onStored?.();
    await until(() => document.pending === 0);
    if (publishes) {
      await until(() => document.isSynced);
      const { last } = replica;
      await publisher.hurryFor(until(() => publisher.isFinished(last) || !stream.canAppend));
    }
    if (document.pending === 0) this.outbox.write();
    if (replica.rows.length > 1) replica.compact(0.8);
    journal.save();
    stream.detach(this);
    document.close();
    return obstacle();
  }
}
