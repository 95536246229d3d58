/** The items of a reader of messages. Each one waits for the key and the certificate that it needs. */

import { abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import { type ItemIterator, PAGE_BYTES } from "../../runtime/items.js";
import type { Port } from "../page/port.js";
import type { Remuda } from "../page/remuda.js";
import type { Subscription } from "../page/subscription.js";
import type { Item } from "../types.js";
import { isUnchecked } from "./message.js";

const KEY_WAIT_MS = 5_000;

interface Reading {
  itemsOf(subscription: Subscription, signal: AbortSignal): ItemIterator;
  /** False lets a record pass whose certificate the device cannot get now. */
  waitsForAuthors: boolean;
}

/** Closing the client ends an iteration without an error. */
export function unlessClosed(remuda: Remuda): (thrown: unknown) => void {
  return (thrown) => {
    if (!remuda.port.isClosed) throw thrown;
  };
}

export async function* readItems(
  remuda: Remuda,
  subscription: Subscription,
  { itemsOf, waitsForAuthors }: Reading,
  signal: AbortSignal,
): AsyncGenerator<Item> {
  signal.throwIfAborted();
  const done = new AbortController();
  const items = itemsOf(subscription, done.signal);
  const unseal = keyWait(remuda, subscription);
  const canWait = waitsForAuthors && remuda.session.authors?.source.fetch;
  const check = canWait ? authorWait(remuda, subscription, AbortSignal.any([signal, done.signal])) : null;
  const leave = (): void => void items.return();
  signal.addEventListener("abort", leave);
  try {
    for await (const stored of items) {
      const item = "record" in stored && stored.sealed ? await abortable({ signal }, () => unseal(stored)) : stored;
      yield check && isUnchecked(item) ? await check(item) : item;
    }
    signal.throwIfAborted();
  } finally {
    done.abort();
    signal.removeEventListener("abort", leave);
  }
}

/** A record can overtake its key. The first record of a newer generation waits up to five seconds for it. */
function keyWait(remuda: Remuda, subscription: Subscription): (item: Item) => Promise<Item> {
  const { session } = remuda;
  const port: Port<"keyChange"> = remuda.port;
  let awaited = -1n;
  const isSealed = (item: Item): boolean => "record" in item && item.sealed === "encryption/no-key";
  return async (first) => {
    if (!(session.followsKeyStream || session.renewsGrant) || !("record" in first) || !isSealed(first)) return first;
    const generation = first.encryptionGeneration;
    if (generation <= awaited || session.dataKeys?.some((key) => key.generation > generation)) return first;
    let item: Item = first;
    try {
      for (let seen = -1, dueMs = performance.now() + KEY_WAIT_MS; isSealed(item) && performance.now() < dueMs; ) {
        seen = await port.call("keyChange", [seen, dueMs - performance.now()]);
        item = (await subscription.read(first.item - 1n, 1)).find((it) => it.item === first.item) ?? item;
      }
    } catch (thrown) {
      unlessClosed(remuda)(thrown);
    }
    if (isSealed(item)) awaited = generation;
    return item;
  };
}

/**
 * Reads an unchecked record again once the client is connected, because a connected read waits for certificates.
 * An iteration that starts offline does not wait. One stored record of an unknown key would hide all later ones.
 */
function authorWait(remuda: Remuda, subscription: Subscription, signal: AbortSignal): (item: Item) => Promise<Item> {
  let wasConnected = false;
  const noteStatus = (): void => {
    wasConnected ||= remuda.status.connection === "open";
  };
  remuda.addEventListener("status", noteStatus, { signal });
  noteStatus();
  /** The next records usually lack the same certificate, so one read serves a page of them. */
  let page = new Map<bigint, Item>();
  return async (first) => {
    let item = page.get(first.item) ?? first;
    while (wasConnected && isUnchecked(item)) {
      await subscription.whenConnected(signal);
      const items = await subscription.read(first.item - 1n, PAGE_BYTES, { signal });
      page = new Map(items.map((it) => [it.item, it]));
      const found = page.get(first.item);
      if (!found) throw RemudaError.client("client/items-pruned");
      item = found;
    }
    return item;
  };
}
