/** The events and requests of IndexedDB. A test runner may replace the global `EventTarget`, so they do not extend it. */

export class StorageEvent {
  cancelBubble = false;

  constructor(
    readonly type: string,
    readonly target: Emitter,
  ) {}

  stopPropagation(): void {
    this.cancelBubble = true;
  }

  /** Does nothing: a failed request always aborts its transaction. */
  preventDefault(): void {}
}

type Listener = (event: { type: string }) => void;

/** Calls the `on…` handler of an event, then its listeners. */
export class Emitter {
  #listeners: { type: string; listener: Listener }[] = [];

  addEventListener(type: string, listener: Listener): void {
    this.#listeners.push({ type, listener });
  }

  removeEventListener(type: string, listener: Listener): void {
    this.#listeners = this.#listeners.filter((entry) => entry.type !== type || entry.listener !== listener);
  }

  dispatchEvent(event: { type: string }): void {
    (Reflect.get(this, `on${event.type}`) as Listener | null | undefined)?.call(this, event);
    for (const { type, listener } of this.#listeners) if (type === event.type) listener.call(this, event);
  }

  emit(type: string): StorageEvent {
    const event = new StorageEvent(type, this);
    this.dispatchEvent(event);
    return event;
  }
}

/** `IDBRequest` and `IDBOpenDBRequest`. */
export class StorageRequest extends Emitter {
  result: unknown;
  error: DOMException | null = null;

  constructor(public transaction: Emitter | null = null) {
    super();
  }

  succeed(result: unknown): void {
    this.result = result;
    this.emit("success");
  }

  fail(error: DOMException): void {
    this.result = undefined;
    this.error = error;
    const event = this.emit("error");
    if (!event.cancelBubble) this.transaction?.dispatchEvent(event);
  }
}
