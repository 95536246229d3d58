/** What the tabs and workers of one device share, apart from IndexedDB: channels, locks and localStorage. */

import { ThreadLocks } from "../../../pkg/src/node/storage/locks.js";
import { clone } from "./clone.js";
import { emit, messageEvent, type Realm } from "./realm.js";

export class Channels {
  /** Chooses messages that reach nobody. */
  loses: ((message: { type?: string }) => boolean) | null = null;
  readonly #open = new Map<EventTarget & { name: string }, (message: unknown) => void>();

  /** The `BroadcastChannel` class of a realm. */
  classFor(realm: Realm): unknown {
    const [open, deliver] = [this.#open, realm.inbox()];
    const isLost = (message: unknown): boolean => this.loses?.(message);
    return class extends EventTarget {
      constructor(readonly name: string) {
        super();
        open.set(this, (message) => deliver(() => open.has(this) && emit(this, messageEvent(message))));
        realm.onEnd(() => this.close());
      }

      postMessage(message: unknown): void {
        if (realm.isEnded) return;
        if (!open.has(this)) throw new DOMException("The channel is closed.", "InvalidStateError");
        if (isLost(message)) return;
        for (const [other, receive] of open) if (other !== this && other.name === this.name) receive(clone(message));
      }

      close(): void {
        open.delete(this);
      }

      unref(): void {}
    };
  }
}

export class Locks {
  readonly #locks = new ThreadLocks();
  readonly #holders = new Map<string, Realm>();
  /** Called when a paused realm gets an exclusive lock that it had queued for, or has one that another realm requests. */
  onPausedHolder?: (name: string) => void;

  /** The `navigator.locks` of a realm. Each grant is a task of that realm, and its end releases what it holds. */
  managerFor(realm: Realm): unknown {
    const deliver = realm.inbox();
    const turn = (): Promise<void> => new Promise((resolve) => deliver(resolve));
    const locks = this.#locks.until(new Promise((resolve) => realm.onEnd(resolve)));
    return {
      query: () => turn().then(locks.query),
      request: async (name: string, ...rest) => {
        const [options, whileHeld] = rest.length === 1 ? [{}, rest[0]] : rest;
        await turn();
        const holder = this.#holders.get(name);
        if (holder?.isPaused && !holder.isEnded && !options.steal) this.onPausedHolder?.(name);
        const release = (): boolean => this.#holders.get(name) === realm && this.#holders.delete(name);
        const granted = (lock) => {
          if (realm.isPaused && options.mode !== "shared") this.onPausedHolder?.(name);
          const held = turn().then(() => whileHeld(lock));
          if (lock && options.mode !== "shared") {
            this.#holders.set(name, realm);
            held.then(release, release);
          }
          return held;
        };
        return locks.request(name, options, granted).finally(turn);
      },
    };
  }
}

/** The items are the object's own properties, as in a browser. */
export class Storage {
  getItem(key: string): string | null {
    return Object.hasOwn(this, key) ? this[key] : null;
  }

  setItem(key: string, value: string): void {
    this[key] = String(value);
  }

  removeItem(key: string): void {
    delete this[key];
  }
}
