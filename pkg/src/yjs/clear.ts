/** Empties a document, after a sign-out or before it is filled again. */
import * as Y from "yjs";

/** The documents that are being emptied. An edit with which an observer reacts is emptied too, and must not be sent. */
export const clearing: WeakSet<Y.Doc> = new WeakSet();

/**
 * Observers see a deletion, so that editors go blank. The document is then as new and holds no deletion either,
 * because another provider would pass one on to the other members.
 */
export function clear(doc: Y.Doc, origin: unknown): void {
  const { _observers: observers, store } = doc;
  const types = [...doc.share.values()];
  let transaction: Y.Transaction | undefined;
  doc._observers = new Map([...observers].filter(([name]) => !name.startsWith("update")));
  clearing.add(doc);
  try {
    doc.transact((current) => {
      transaction = current;
      for (const type of types) {
        for (let item = type._start; item; item = item.right) item.delete(current);
        for (const item of type._map.values()) item.delete(current);
      }
    }, origin);
  } finally {
    clearing.delete(doc);
    doc._observers = observers;
    doc.clientID = new Y.Doc().clientID;
    store.clients.clear();
    store.pendingStructs = store.pendingDs = null;
    for (const type of types) {
      [type._start, type._length] = [null, 0];
      type._map.clear();
      type._searchMarker?.splice(0);
    }
  }
  if (transaction) doc.emit("update", [Y.encodeStateAsUpdate(doc), origin, doc, transaction]);
}
