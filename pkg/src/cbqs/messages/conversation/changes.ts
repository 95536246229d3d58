/** Applies edits and reactions to their messages. `test/vectors/changes.json` holds the crate to the same rules. */
import type { Change } from "../change.js";
import type { Parse } from "../message.js";
import type { ListedMessage, Reaction } from "../unsent.js";

type ListedChange = ListedMessage<Change>;

/** Whether a member or the owner is known to have signed it. */
export function hasSigner({ author, isOwner }: Pick<ListedMessage<unknown>, "author" | "isOwner">): boolean {
  return author !== null || isOwner;
}

/** Only its author edits a message, and only a member reacts. */
export function isAllowed(change: Pick<ListedChange, "author" | "isOwner" | "data">): boolean {
  const { data, author } = change;
  return "edit" in data ? hasSigner(change) && author === data.message.author : author !== null;
}

export class Changes<T> {
  /** The changes for each message id, in their order. */
  #byMessage = new Map<string, ListedChange[]>();
  /** An entry stays the same object until it has another change. */
  readonly #results = new WeakMap<ListedMessage<T>, { changes: ListedChange[]; result: ListedMessage<T> }>();

  constructor(private readonly parse: Parse<T> | undefined) {}

  /** Takes all known changes of a lane, in their order. */
  set(all: readonly ListedChange[]): void {
    this.#byMessage = new Map();
    for (const change of all.filter(isAllowed)) {
      const { id } = change.data.message;
      const changes = this.#byMessage.get(id) ?? [];
      changes.push(change);
      this.#byMessage.set(id, changes);
    }
  }

  /** The last change for a message id that the lane has. */
  lastOf(id: string): ListedChange | undefined {
    const stored = this.#byMessage.get(id)?.filter(({ message }) => message);
    return stored?.at(-1);
  }

  apply(entries: ListedMessage<T>[]): ListedMessage<T>[] {
    return this.#byMessage.size === 0 ? entries : entries.map((entry) => this.#applyTo(entry));
  }

  #applyTo(entry: ListedMessage<T>): ListedMessage<T> {
    const changes = this.#byMessage.get(entry.id)?.filter(({ data }) => data.message.author === entry.author);
    if (!changes?.length || !hasSigner(entry)) return entry;
    const known = this.#results.get(entry);
    if (known?.changes.length === changes.length && known.changes.every((it, at) => it === changes[at]))
      return known.result;
    const result = { ...entry, ...this.#edited(entry, changes), ...unconfirmed(entry, changes) };
    result.reactions = reactionsOf(changes);
    this.#results.set(entry, { changes, result });
    return result;
  }

  /** The last edit that `parse` accepts. */
  #edited({ message }: ListedMessage<T>, changes: ListedChange[]): Partial<ListedMessage<T>> {
    for (const { data: change, createdAt } of [...changes].reverse()) {
      const parsed = "edit" in change && tryParse(change.edit, this.parse);
      if (parsed) return { ...parsed, editedAt: createdAt, message: message && { ...message, ...parsed } };
    }
    return {};
  }
}

/** Null for a value that `parse` refuses. Readers skip such an edit, as they would such a message. */
export function tryParse<T>(value: unknown, parse: Parse<T> | undefined): { data: T } | null {
  try {
    return { data: parse ? parse(value) : (value as T) };
  } catch {
    return null;
  }
}

/** An entry is confirmed only if the user's own changes of it are. A failure comes first, because it needs the user. */
function unconfirmed<T>(entry: ListedMessage<T>, changes: ListedChange[]): Partial<ListedMessage<T>> {
  const all = [entry, ...changes];
  const open = all.find(({ state }) => state === "failed") ?? all.find(({ state }) => state === "unsent");
  return open ? { state: open.state, outbox: open.outbox } : {};
}

function reactionsOf(changes: ListedChange[]): Reaction[] {
  const users = new Map<string, Set<string>>();
  for (const { data, author } of changes) {
    if (!("reaction" in data)) continue;
    const reacted = users.get(data.reaction) ?? new Set<string>();
    if (data.isOn) reacted.add(author as string);
    else reacted.delete(author as string);
    if (reacted.size > 0) users.set(data.reaction, reacted);
    else users.delete(data.reaction);
  }
  return [...users].map(([reaction, reacted]) => ({ reaction, users: [...reacted] }));
}
