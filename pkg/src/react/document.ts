import type { DependencyList } from "react";
import { useMemo, useSyncExternalStore } from "react";
import type { RemudaProvider } from "../yjs/provider.js";
import { useOpened } from "./connection.js";

/** A document and where it stands. */
export interface DocumentState {
  /** Null until it is made, and on a server. */
  provider: RemudaProvider | null;
  isConnected: boolean;
  isSynced: boolean;
  /** Own edits that are not durable yet. */
  pendingDurable: number;
  assurance: RemudaProvider["assurance"];
  /** Whether every own edit survives closing the page. */
  isStored: boolean;
  /** Whether every edit is in a snapshot. */
  isArchived: boolean;
  saveError: RemudaProvider["saveError"];
  historyError: RemudaProvider["historyError"];
  /** Why the document does not load, sync or save now, or why there is no provider. */
  error: RemudaProvider["error"];
}

const NOTHING: DocumentState = { provider: null, isConnected: false, isSynced: false, pendingDurable: 0, assurance: "lane-set", isStored: true, isArchived: false, saveError: null, historyError: null, error: null };
const EVENTS = ["status", "synced", "sync-status", "assurance"] as const;

/**
 * Makes a provider of `remuda/yjs` once the component is there, destroys it when that is gone, and makes another one when `dependencies` change:
 * `useDocument(() => new RemudaProvider(remuda, page, new Y.Doc()), [remuda, page])`.
 */
export function useDocument(make: () => RemudaProvider, dependencies: DependencyList): DocumentState {
  const { value: provider, error } = useOpened(make, (made) => made.release(), dependencies);
  const store = useMemo(() => stateStore(provider, error), [provider, error]);
  return useSyncExternalStore(store.subscribe, store.read, () => NOTHING);
}

function stateStore(provider: RemudaProvider | null, failure: DocumentState["error"]) {
  let seen = failure ? { ...NOTHING, error: failure } : NOTHING;
  /** The same object for as long as it says the same. */
  const read = (): DocumentState => {
    if (!provider) return seen;
    const { wsconnected: isConnected, synced: isSynced, pendingDurable, assurance, stored: isStored, archived: isArchived, saveError, historyError, error } = provider;
    const now: DocumentState = { provider, isConnected, isSynced, pendingDurable, assurance, isStored, isArchived, saveError, historyError, error };
    const isSame = (Object.keys(now) as (keyof DocumentState)[]).every((name) => now[name] === seen[name]);
    if (!isSame) seen = now;
    return seen;
  };
  return {
    read,
    subscribe: (changed: () => void) => {
      for (const name of EVENTS) provider?.on(name, changed);
      return () => {
        for (const name of EVENTS) provider?.off(name, changed);
      };
    },
  };
}
