/** Opens documents with `remuda/yjs`, or with y-websocket and y-indexeddb. Only the benchmark builds this page. */
import { IndexeddbPersistence } from "y-indexeddb";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { team } from "./team.js";

type Opened = Pick<WebsocketProvider, "doc" | "synced" | "awareness">;

const parameters = new URLSearchParams(location.search);

export const compare = {
  isRemuda: parameters.get("kind") === "remuda",
  opened: [] as Opened[],
  now: (): number => performance.timeOrigin + performance.now(),
  open(room: string, isStored = true): Opened {
    const server = `${parameters.get("node")}`.replace("http", "ws");
    const provider = compare.isRemuda ? team.open(room) : new WebsocketProvider(server, room, new Y.Doc());
    if (!compare.isRemuda && isStored) new IndexeddbPersistence(room, provider.doc);
    compare.opened.push(provider);
    return provider;
  },
};
Object.assign(globalThis, { compare });
