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
  deletedIds: string[];
  /** Resolves once the space's tree is read. */
  open(id: string): Promise<SpaceClient>;
}

export interface Copy {
  space: string;
  client: SpaceClient;
  page: Page;
}

/** The copy went with its space. */
export const IN_DELETED_SPACE = "in-deleted-space";
type Found = Copy | typeof IN_DELETED_SPACE | null;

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
  async find(spaces: Spaces, source: SpaceClient, original: Page): Promise<Found> {
    const passed = new Set([original.lane]);
    let copy = await this.#next(spaces, source, original);
    while (copy !== IN_DELETED_SPACE && copy?.page.hasLeft && !copy.page.isDeleted) {
      if (passed.has(copy.page.lane)) return null;
      passed.add(copy.page.lane);
      copy = await this.#next(spaces, copy.client, copy.page);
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

  async #next(spaces: Spaces, source: SpaceClient, { lane }: Page): Promise<Found> {
    const sealed = source.catalog.copied(lane)?.forwarding;
    if (!sealed) return search(spaces, lane);
    const text = Buffer.from(this.#cipher(lane).decrypt(Buffer.from(sealed, "base64"))).toString();
    const { space, entry }: Forwarding = JSON.parse(text);
    // The page may have moved on before that space was deleted.
    if (spaces.deletedIds.includes(space)) return (await search(spaces, entry.lane)) ?? IN_DELETED_SPACE;
    if (!spaces.ids.includes(space)) return null;
    const client = await spaces.open(space);
    if (!client.catalog.page(entry.lane)) await restoreEntry(client, entry);
    return { space, client, page: client.catalog.page(entry.lane) as Page };
  }

  #cipher(lane: string) {
    return managedNonce(xchacha20poly1305)(this.#key, Buffer.from(lane));
  }
}

async function search(spaces: Spaces, lane: string): Promise<Copy | null> {
  for (const space of spaces.ids) {
    const client = await spaces.open(space);
    const page = client.catalog.entries.find(({ formerLanes }) => formerLanes.at(-1) === lane);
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
