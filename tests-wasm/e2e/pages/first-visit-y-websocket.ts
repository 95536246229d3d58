import { IndexeddbPersistence } from "y-indexeddb";
import { WebsocketProvider } from "y-websocket";
import { openPages, parameters } from "./first-visit.js";

openPages((room, doc) => {
  const provider = new WebsocketProvider(`${parameters.get("node")}`.replace("http", "ws"), room, doc);
  new IndexeddbPersistence(room, doc);
  const synced = new Promise((resolve) => provider.once("sync", resolve));
  return { doc, whenSynced: synced, whenSaved: () => synced, whenComplete: () => synced };
});
