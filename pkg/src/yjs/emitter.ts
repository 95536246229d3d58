/** Events as Yjs has them: a name, and arguments. */
export class Emitter<Events extends { [Name in keyof Events]: (...args: never[]) => void }> {
  readonly #listeners = new Map<keyof Events, Set<(...args: never[]) => void>>();

  /** Calls `listener` at each event of this name. Returns the listener, to pass to `off`. */
  on<Name extends keyof Events>(name: Name, listener: Events[Name]): Events[Name] {
    const listeners = this.#listeners.get(name) ?? new Set();
    this.#listeners.set(name, listeners.add(listener));
    return listener;
  }

  /** Calls `listener` at the next event of this name only. `off` cannot remove it. */
  once<Name extends keyof Events>(name: Name, listener: Events[Name]): void {
    const once = ((...args: never[]) => {
      this.off(name, once);
      listener(...args);
    }) as Events[Name];
    this.on(name, once);
  }

  /** Removes a listener that `on` added. An unknown listener is ignored. */
  off<Name extends keyof Events>(name: Name, listener: Events[Name]): void {
    this.#listeners.get(name)?.delete(listener);
  }

  /** Calls the event's listeners synchronously with `args`, in the order in which they were added. */
  emit<Name extends keyof Events>(name: Name, args: Parameters<Events[Name]>): void {
    for (const listener of [...(this.#listeners.get(name) ?? [])]) listener(...(args as never[]));
  }

  /** @internal */
  protected hasListener(name: keyof Events): boolean {
    return Boolean(this.#listeners.get(name)?.size);
  }

  destroy(): void {
    this.#listeners.clear();
  }
}
