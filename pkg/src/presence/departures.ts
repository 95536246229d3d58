/** A page that unloads loses its worker before it can say in a lane that it has left. The tab's next page says it instead. */
import { type UserStore, withTabStorage } from "../keys/user-store.js";
import { type Entry, toMessage } from "./awareness.js";

const PREFIX = "remuda/left/";

/** Notes the client id and clock of a cursor. */
export function noteDeparture(store: UserStore, lane: string, { client, clock }: Entry): void {
  store.noteForTab(`${PREFIX}${lane}/${client}`, String(clock));
}

/** The messages that remove the cursors of this tab's earlier pages. */
export function takeFarewells(lane: string, ownClient: number): Uint8Array[] {
  const messages: Uint8Array[] = [];
  withTabStorage((storage) => {
    for (const key of Object.keys(storage).filter((key) => key.startsWith(`${PREFIX}${lane}/`))) {
      const client = Number(key.split("/").at(-1));
      if (client !== ownClient) messages.push(toMessage({ client, clock: Number(storage.getItem(key)), state: null }));
      storage.removeItem(key);
    }
  });
  return messages;
}
