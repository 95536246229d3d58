/** The Web Locks that separate leaders, tabs and users. */

/** The part of `LockManager` that is used. */
export interface Locks {
  request(
    name: string,
    options: { mode?: "shared"; ifAvailable?: boolean; steal?: boolean; signal?: AbortSignal },
    whileHeld: (lock: object | null) => Promise<void>,
  ): Promise<void>;
  query(): Promise<{ pending?: { name?: string }[]; held?: HeldLock[] }>;
}

export interface HeldLock {
  name?: string;
  mode?: string;
}

/** Parts are JSON-encoded, so no database or user name can collide with another. */
export function lockName(...parts: (string | null)[]): string {
  return `remuda:${JSON.stringify(parts)}`;
}

export function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", () => resolve())));
}

/**
 * Takes a lock and holds it until `until` resolves. Resolves once it is held, or to false if it was not available.
 * `onStolen` is called if another request takes it away.
 */
export function hold(
  locks: Locks,
  name: string,
  options: Parameters<Locks["request"]>[1],
  until: Promise<void>,
  onStolen?: () => void,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    let isHeld = false;
    const whileHeld = async (lock: object | null): Promise<void> => {
      isHeld = lock !== null;
      resolve(isHeld);
      if (isHeld) await until;
    };
    locks.request(name, options, whileHeld).catch((thrown: unknown) => (isHeld ? onStolen?.() : reject(thrown)));
  });
}
