/** Web Locks within one thread. Node 20 has none, and those of later versions are shared by all storage folders. */
import type { HeldLock, Locks } from "../../runtime/locks.js";

type Options = Parameters<Locks["request"]>[1];
type WhileHeld = (lock: object | null) => unknown;

interface Claim {
  name: string;
  isShared: boolean;
  grant(): void;
  reject(thrown: unknown): void;
}

export class ThreadLocks {
  readonly #held = new Set<Claim>();
  readonly #pending = new Set<Claim>();

  request(name: string, ...rest: [WhileHeld] | [Options, WhileHeld]): Promise<void> {
    const [options, whileHeld] = rest.length === 1 ? [{}, rest[0]] : rest;
    return this.#request(name, options, whileHeld);
  }

  async query(): Promise<Record<"pending" | "held", HeldLock[]>> {
    return { pending: [...this.#pending].map(describe), held: [...this.#held].map(describe) };
  }

  /** Locks that are released when `ended` resolves, as a browser releases those of a worker that ends. */
  until(ended: Promise<void>): Locks {
    return {
      request: (name, options, whileHeld) =>
        this.#request(name, options, (lock) => Promise.race([whileHeld(lock), ended])),
      query: () => this.query(),
    };
  }

  #request(name: string, options: Options, whileHeld: WhileHeld): Promise<void> {
    const { mode, ifAvailable, steal, signal } = options;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const run = (lock: object | null): void => {
        Promise.resolve(lock)
          .then(whileHeld)
          .finally(() => this.#drop(claim))
          .then((result) => resolve(result as undefined), reject);
      };
      const abort = (): void => {
        this.#drop(claim);
        reject(signal?.reason);
      };
      const claim: Claim = {
        name,
        isShared: mode === "shared",
        reject,
        grant: () => {
          signal?.removeEventListener("abort", abort);
          this.#pending.delete(claim);
          this.#held.add(claim);
          run({ name });
        },
      };
      for (const holder of steal ? named(this.#held, name) : []) {
        this.#held.delete(holder);
        holder.reject(new DOMException("Another request took the lock.", "AbortError"));
      }
      if (steal || (named(this.#pending, name).length === 0 && this.#isFree(claim))) claim.grant();
      else if (ifAvailable) run(null);
      else {
        this.#pending.add(claim);
        signal?.addEventListener("abort", abort);
      }
    });
  }

  #isFree({ name, isShared }: Claim): boolean {
    return named(this.#held, name).every((holder) => isShared && holder.isShared);
  }

  /** Waiting requests are granted in their order. */
  #drop(claim: Claim): void {
    this.#held.delete(claim);
    this.#pending.delete(claim);
    for (const next of named(this.#pending, claim.name)) {
      if (!this.#isFree(next)) return;
      next.grant();
    }
  }
}

function describe({ name, isShared }: Claim): HeldLock {
  return { name, mode: isShared ? "shared" : "exclusive" };
}

function named(claims: Set<Claim>, name: string): Claim[] {
  return [...claims].filter((claim) => claim.name === name);
}
