/** A page that unloads loses its worker before it can say that it has left. The tab's next page says it instead. */
import { farewell } from "./presence.js";

const PREFIX = "remuda/left/";

/** Notes the client id and clock of a cursor. */
export function noteDeparture(lane: string, identity: [number, number]): void {
  withStorage((storage) => storage.setItem(`${PREFIX}${lane}/${identity[0]}`, String(identity[1])));
}

/** The messages that remove the cursors of this tab's earlier pages. */
export function takeFarewells(lane: string, ownClient: number): Uint8Array[] {
  const messages: Uint8Array[] = [];
  withStorage((storage) => {
    for (const key of Object.keys(storage).filter((key) => key.startsWith(`${PREFIX}${lane}/`))) {
      const client = Number(key.split("/").at(-1));
      if (client !== ownClient) messages.push(farewell(client, Number(storage.getItem(key))));
      storage.removeItem(key);
    }
  });
  return messages;
}

function withStorage(use: (storage: Storage) => void): void {
  try {
    if (globalThis.window) use(sessionStorage);
  } catch {
    // Storage is denied or full. The cursor then expires after 30 seconds.
  }
}
