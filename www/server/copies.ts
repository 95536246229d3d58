/**
 * Finds the copy of a page that has moved.
 * After a restore, a browser of the old space may report a move whose copy no backup and no browser has.
 * The old tree therefore has the copy's entry, encrypted under a key of the server.
 */
import { createHmac, randomInt } from "node:crypto";
import { xchacha20poly1305 } from "@noble/ciphers/chacha.js";
import { managedNonce } from "@noble/ciphers/utils.js";
import * as Y from "yjs";
import { Catalog, type NewPage, type Page } from "../wiki/catalog.js";
import type { SpaceClient } from "../wiki/sharing/space-client.js";

/** Of two concurrent entries, Yjs keeps that of the higher client id. Browsers draw theirs from 32 bits. */
const LOW_CLIENT_IDS = 1 << 16;

export interface Spaces {
  /** In the order in which they are searched. */
  ids: string[];
  /** The spaces that an owner has deleted for good. */
  deletedSpaces: { id: string; forwardings?: Forwardings | null }[];
  /** The lanes of the pages that an owner has deleted for good, and of their originals. */
  deletedPages: ReadonlySet<string>;
  /** The person who deleted each of those pages, if that is known. */
  deletedBy: ReadonlyMap<string, string | undefined>;
  /** `LANE ID` for each original of a page whose file an owner has deleted for good after its move. */
  deletedFiles: ReadonlySet<string>;
  /** Replaces a forwarding of a deleted space. */
  storeForwarding(space: string, lane: string, sealed: string): void;
  /** Resolves once the space's tree is read. */
  open(id: string): Promise<SpaceClient>;
}

export interface Copy {
  space: string;
  client: SpaceClient;
  page: Page;
}

/** The encrypted forwarding of each original, by its lane. It is empty if a receipt had room only for the lane. */
export type Forwardings = Record<string, string>;

interface Forwarding {
  space: string;
  entry: NewPage;
}

export class Copies {
  readonly #key: Uint8Array;

  constructor(root: string) {
    this.#key = createHmac("sha256", root).update("remuda-wiki/forwarding/v1").digest();
  }

  /** Follows the page through its later moves. Null if no space has it. */
  find(spaces: Spaces, source: SpaceClient, original: Page): Promise<Copy | null> {
    return this.follow(spaces, original.lane, forwardingOf(source, original));
  }

  /** As `find`, for the original with this lane and forwarding. */
  async follow(spaces: Spaces, lane: string, sealed: string | undefined): Promise<Copy | null> {
    const passed = new Set([lane]);
    let copy = await this.#next(spaces, lane, sealed);
    while (copy?.page.hasLeft && !copy.page.isDeleted) {
      if (passed.has(copy.page.lane)) return null;
      passed.add(copy.page.lane);
      copy = await this.#next(spaces, copy.page.lane, forwardingOf(copy.client, copy.page));
    }
    return copy;
  }

  /** Returns the `forwarding` of the original with this lane. */
  seal(lane: string, { space, page }: Copy): string {
    const { room, title, parent, order, formerLanes, isArchiveRoot: isArchived, isWritten } = page;
    const entry = { lane: page.lane, room, title, parent, order, formerLanes, isArchived, isWritten };
    const forwarding: Forwarding = { space, entry };
    const sealed = this.#cipher(lane).encrypt(Buffer.from(JSON.stringify(forwarding)));
    return Buffer.from(sealed).toString("base64");
  }

  /** Whether the forwarding leads to a copy that an owner has deleted, alone or with its space. */
  leadsToDeletion(spaces: Spaces, lane: string, sealed: string | undefined): boolean {
    if (!sealed) return false;
    const { space, entry } = this.#unseal(lane, sealed);
    if (spaces.deletedPages.has(entry.lane)) return true;
    const forwardings = spaces.deletedSpaces.find(({ id }) => id === space)?.forwardings;
    if (!forwardings) return false;
    return !(entry.lane in forwardings) || this.leadsToDeletion(spaces, entry.lane, forwardings[entry.lane]);
  }

  /** The forwardings that must outlast a space's deletion. Each leads to its page's present place. */
  async forwardingsFrom(spaces: Spaces, source: SpaceClient): Promise<Forwardings> {
    const forwardings: Forwardings = {};
    for (const page of source.catalog.departed) {
      const stored = forwardingOf(source, page);
      if (spaces.deletedPages.has(page.lane) || this.leadsToDeletion(spaces, page.lane, stored)) continue;
      const copy = await this.find(spaces, source, page);
      // A page that has returned goes with the space.
      if (copy?.client.remuda === source.remuda || copy?.page.isDeleted) continue;
      const sealed = copy ? this.seal(page.lane, copy) : stored;
      if (sealed) forwardings[page.lane] = sealed;
    }
    return forwardings;
  }

  /** Points the deleted spaces that a page has left at its new copy. */
  updateForwardings(spaces: Spaces, original: Page, copy: Copy): void {
    for (const { id, forwardings } of spaces.deletedSpaces) {
      const lanes = original.formerLanes.filter((lane) => forwardings && lane in forwardings);
      for (const lane of lanes) spaces.storeForwarding(id, lane, this.seal(lane, copy));
    }
  }

  async #next(spaces: Spaces, lane: string, sealed: string | undefined): Promise<Copy | null> {
    if (!sealed) return search(spaces, lane);
    const { space, entry } = this.#unseal(lane, sealed);
    const deleted = spaces.deletedSpaces.find(({ id }) => id === space);
    if (deleted) return this.#next(spaces, entry.lane, deleted.forwardings?.[entry.lane]);
    if (!spaces.ids.includes(space)) return null;
    const client = await spaces.open(space);
    if (!client.catalog.page(entry.lane)) await restoreEntry(client, entry);
    return { space, client, page: client.catalog.page(entry.lane) as Page };
  }

  #unseal(lane: string, sealed: string): Forwarding {
    return JSON.parse(Buffer.from(this.#cipher(lane).decrypt(Buffer.from(sealed, "base64"))).toString());
  }

  #cipher(lane: string) {
    return managedNonce(xchacha20poly1305)(this.#key, Buffer.from(lane));
  }
}

function forwardingOf({ catalog }: SpaceClient, { lane }: Page): string | undefined {
  return catalog.copied(lane)?.forwarding;
}

async function search(spaces: Spaces, lane: string): Promise<Copy | null> {
  for (const space of spaces.ids) {
    const client = await spaces.open(space);
    const page = client.catalog.entries.find(({ formerLanes }) => formerLanes.includes(lane));
    if (page) return { space, client, page };
  }
  return null;
}

/** A member's browser may still bring the entry, with a later title or place. That one must prevail. */
async function restoreEntry(client: SpaceClient, entry: NewPage): Promise<void> {
  const doc = new Y.Doc();
  doc.clientID = randomInt(1, LOW_CLIENT_IDS);
  new Catalog(doc).addAll([entry]);
  Y.applyUpdate(client.tree.doc, Y.encodeStateAsUpdate(doc));
  await client.saveTree();
}
