/** The parsed contents of one list in the worker, by handle. `../list-types.ts` describes the exchange. */
import type { Extras, OwnRow, Verdict, View } from "../list-types.js";
import type { Item, OutboxEntry } from "../types.js";
import { type Change, parseChange } from "./change.js";
import { tryParse } from "./conversation/changes.js";
import { type ListedMessage, type Signer, toListed, toUnsent } from "./listed-message.js";
import { decodeItem, type Parse, parseData, type Skipped } from "./message.js";
import { erasedItem } from "./placed.js";
import type { Lineage } from "./position.js";

export class ListContents<T> {
  /** The list of the last view. An unchanged element stays the same object. */
  entries: ListedMessage<T>[] = [];
  skipped: Skipped[] = [];
  unreadable: OutboxEntry[] = [];
  /** Messages, changes and the user's own. The `data` of an edit is that of the new message. */
  readonly #listed = new Map<number, ListedMessage<unknown>>();
  readonly #skipped = new Map<number, Skipped>();
  readonly #unreadable = new Map<number, OutboxEntry>();
  /** The entries with their changes, and the text of the extras that each was made from. */
  readonly #changed = new Map<number, { extras: string; entry: ListedMessage<T> }>();
  #skippedHandles: Iterable<number> = [];

  constructor(
    private readonly lineage: Lineage,
    private readonly parse: Parse<T> | undefined,
    private readonly user: Signer,
  ) {}

  /** Returns the item as a skipped one, or its verdict. A plain message needs none. */
  takeItem(handle: number, item: Item, isOfChanges: boolean): Skipped | Omit<Verdict, "at"> | null {
    if ("record" in item && item.isRepeat) return null;
    const decoded = decodeItem<unknown>(item, isOfChanges ? parseChange : this.parse, this.lineage);
    if (!decoded) return null;
    if (!("reason" in decoded)) return this.#keep(handle, toListed(decoded), isOfChanges);
    this.#skipped.set(handle, decoded);
    return decoded;
  }

  takeOwn(handle: number, row: OwnRow, isOfChanges: boolean): Omit<Verdict, "at"> | null {
    if (!row.content) {
      this.#unreadable.set(handle, row.outbox);
      return null;
    }
    const parsed = parseData<unknown>(row.content, isOfChanges ? parseChange : this.parse);
    if (!("data" in parsed)) return { isInvalid: true };
    return this.#keep(handle, toUnsent(row, parsed.data, this.user), isOfChanges);
  }

  apply(view: View): void {
    for (const [handle, atMs] of view.erased) this.#erase(handle, atMs);
    const extras = new Map(view.extras.map((it) => [it.handle, it]));
    const entries = this.entries.slice(view.dropped, view.dropped + view.kept);
    for (const handle of view.added) entries.push(this.#entry(handle, extras.get(handle)));
    this.entries = entries;
    this.#skippedHandles = view.skipped ?? this.#skippedHandles;
    if (view.skipped || view.erased.length > 0)
      this.skipped = [...this.#skippedHandles].flatMap((handle) => this.#skipped.get(handle) ?? []);
    if (view.unreadable) this.unreadable = [...view.unreadable].flatMap((handle) => this.#unreadable.get(handle) ?? []);
    for (const handle of view.released) this.#forget(handle);
  }

  #keep(handle: number, entry: ListedMessage<unknown>, isOfChanges: boolean): Omit<Verdict, "at"> | null {
    this.#listed.set(handle, entry);
    if (!isOfChanges) return null;
    const change = entry.data as Change;
    const { id, author } = change.message;
    if ("reaction" in change) return { id, author, reaction: change.reaction, isOn: change.isOn };
    const edit = tryParse(change.edit, this.parse);
    entry.data = edit?.data;
    return { id, author, hasData: edit !== null };
  }

  #entry(handle: number, extras: Extras | undefined): ListedMessage<T> {
    const entry = this.#listed.get(handle) as ListedMessage<T>;
    if (!extras) {
      this.#changed.delete(handle);
      return entry;
    }
    const text = JSON.stringify(extras);
    const known = this.#changed.get(handle);
    if (known?.extras === text) return known.entry;
    const changed = this.#withExtras(entry, extras);
    this.#changed.set(handle, { extras: text, entry: changed });
    return changed;
  }

  #withExtras(entry: ListedMessage<T>, { twins, edit, open, hidden, reactions }: Extras): ListedMessage<T> {
    const edited = edit === null ? undefined : (this.#listed.get(edit) as ListedMessage<T>);
    const { data } = edited ?? entry;
    const { state, outbox } = open === null ? entry : (this.#listed.get(open) as ListedMessage<T>);
    const { message } = entry;
    const isSameMessage = !message || (!edited && hidden === null);
    return {
      ...entry,
      key: twins > 0 ? `${entry.key} ${twins}` : entry.key,
      data,
      editedAt: edited?.createdAt ?? null,
      reactions,
      state,
      outbox,
      message: isSameMessage ? message : { ...message, data, position: message.position + (hidden ?? "") },
    };
  }

  #erase(handle: number, atMs: bigint): void {
    const item = this.#listed.get(handle)?.message?.record ?? this.#skipped.get(handle)?.item;
    this.#forget(handle);
    if (!item || !("record" in item)) return;
    this.#skipped.set(handle, { reason: "erased", item: erasedItem(item, atMs), positions: [item.position] });
  }

  #forget(handle: number): void {
    for (const map of [this.#listed, this.#skipped, this.#unreadable, this.#changed]) map.delete(handle);
  }
}
