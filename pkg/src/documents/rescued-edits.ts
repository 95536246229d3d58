/** An unloading page loses its queued IndexedDB writes. localStorage is synchronous, so it carries them to the next page. */

const PREFIX = "remuda/edits/";
/** localStorage holds about five million characters. */
const MAX_BYTES = 2_000_000;

export interface Rescued {
  bytes: Uint8Array;
  /** What follows the name that was looked for. */
  name: string;
  /** When its page closed. Release 0.5.0 stored no time, which gives zero. */
  atMs: number;
  remove(): Promise<void> | void;
}

/** `name` starts with the owner. Throws if localStorage is full or denied. */
export function rescue(name: string, update: Uint8Array): void {
  if (update.length > MAX_BYTES) return;
  const text = Array.from(update, (byte) => String.fromCharCode(byte)).join("");
  localStorage.setItem(`${PREFIX}${name}${crypto.randomUUID()}@${Date.now()}`, text);
}

/** The keys in localStorage of the rescued updates whose name starts with `name`. */
export function rescuedKeys(name: string): string[] {
  return Object.keys(globalThis.window?.localStorage ?? {}).filter((key) => key.startsWith(PREFIX + name));
}

/** The rescued updates whose name starts with `name`. */
export function rescued(name: string): Rescued[] {
  return rescuedKeys(name).map((key) => ({
    bytes: Uint8Array.from(localStorage.getItem(key) ?? "", (character) => character.charCodeAt(0)),
    name: key.slice(PREFIX.length + name.length),
    atMs: Number(key.split("@").pop()) || 0,
    remove: () => localStorage.removeItem(key),
  }));
}
