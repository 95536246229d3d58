/** An unloading page loses its queued IndexedDB writes. localStorage is synchronous, so it carries them to the next page. */

const PREFIX = "remuda/edits/";
/** localStorage holds about five million characters. */
const MAX_BYTES = 2_000_000;

export interface Rescued {
  bytes: Uint8Array;
  /** When the page closed, if the access endpoint had not confirmed its user. Otherwise 0, as for the keys of earlier releases. */
  unconfirmedAtMs?: number;
  remove(): Promise<void> | void;
}

/** `name` starts with the owner. Throws if localStorage is full or denied. */
export function rescue(name: string, update: Uint8Array, unconfirmedAtMs: number): void {
  if (update.length > MAX_BYTES) return;
  const text = Array.from(update, (byte) => String.fromCharCode(byte)).join("");
  localStorage.setItem(`${PREFIX}${name}${crypto.randomUUID()}@${unconfirmedAtMs}`, text);
}

/** The keys in localStorage of the rescued updates whose name starts with `name`. */
export function rescuedKeys(name: string): string[] {
  return Object.keys(globalThis.window?.localStorage ?? {}).filter((key) => key.startsWith(PREFIX + name));
}

/** The rescued updates whose name starts with `name`. */
export function rescued(name: string): Rescued[] {
  return rescuedKeys(name).map((key) => ({
    bytes: Uint8Array.from(localStorage.getItem(key) ?? "", (character) => character.charCodeAt(0)),
    unconfirmedAtMs: Number(key.split("@").pop()) || 0,
    remove: () => localStorage.removeItem(key),
  }));
}
