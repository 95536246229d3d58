/**
 * Writes a page to the stream of a guest link.
 * A document's records keep its earlier versions, so the page gets a new document before another guest is admitted.
 */
import type { Remuda } from "remuda";
import type { StreamAdmin } from "remuda/admin";
import { deleteFile, listFiles } from "remuda/files";
import { lanesOf, RemudaProvider, type Room } from "remuda/yjs";
import * as Y from "yjs";
import { randomHex } from "../wiki/bytes.js";
import { filesIn } from "../wiki/files/address.js";
import { FileIndex } from "../wiki/files/file-index.js";
import { FILES } from "../wiki/names.js";
import { GuestCopy, type GuestPage } from "../wiki/sharing/guest-copy.js";
import { type SpaceClient, unlessStuck } from "../wiki/sharing/space-client.js";

export class GuestStream {
  /** The lane of the document that guests open. */
  lane = "";
  #provider: RemudaProvider | undefined;
  /** Whether the stream may have other documents, or files that the page lacks. */
  #hasLeftovers = true;

  constructor(
    private readonly admin: StreamAdmin,
    private readonly remuda: Remuda,
  ) {}

  async write(page: GuestPage, source: SpaceClient): Promise<void> {
    const provider = this.#provider ?? (await this.#resume());
    new GuestCopy(provider.doc).write(page);
    const files = new FileIndex(provider.doc);
    const named = filesIn(page.content).map(({ id }) => id);
    // An owner may have deleted a file that the page still names.
    const isErased = (id: string): boolean =>
      source.files.isDeleted(id) || (!source.files.references.has(id) && source.files.withdrawn.has(id));
    const wanted = named.filter((id) => !isErased(id));
    // A guest gets no member's name.
    for (const id of named.filter(isErased)) files.noteDeletion(id, []);
    for (const id of wanted) await source.copyFile(id, this.remuda, files);
    const unused = [...files.references].filter(([id]) => !wanted.includes(id));
    for (const [id] of unused) files.references.delete(id);
    await unlessStuck(provider, provider.whenDurable());
    for (const [, reference] of unused) await deleteFile(this.remuda, reference);
  }

  /** Resolves when the stream has nothing but the version that was written last. */
  async eraseEarlier(): Promise<void> {
    if (!this.#provider) return;
    if (!new GuestCopy(this.#provider.doc).hasOneVersion) await this.#replace(this.#provider);
    if (!this.#hasLeftovers) return;
    for (const lane of await this.#documentLanes()) if (lane !== this.lane) await this.admin.deleteDocument({ lane });
    const used = new Set([...new FileIndex(this.#provider.doc).references.values()].map(({ hash }) => hash));
    for await (const file of listFiles(this.remuda)) if (!used.has(file.hash)) await deleteFile(this.remuda, file);
    this.#hasLeftovers = false;
  }

  async close(): Promise<void> {
    // The next start copies the page again.
    await this.remuda.close({ discard: true });
    this.#provider?.doc.destroy();
  }

  /** Continues the stream's document, so that a visit to an unchanged page writes nothing. */
  async #resume(): Promise<RemudaProvider> {
    const [lane, ...others] = await this.#documentLanes();
    const room = lane && others.length === 0 ? { document: lane, awareness: lane } : randomHex();
    this.#provider = this.#open(room);
    await unlessStuck(this.#provider, this.#provider.whenSynced);
    this.lane = (await lanesOf(this.remuda, room)).document;
    return this.#provider;
  }

  async #replace(earlier: RemudaProvider): Promise<void> {
    const room = randomHex();
    const provider = this.#open(room);
    this.#provider = provider;
    this.#hasLeftovers = true;
    const page = new GuestCopy(earlier.doc).read();
    if (page) new GuestCopy(provider.doc).write(page);
    const files = new FileIndex(provider.doc);
    const earlierFiles = new FileIndex(earlier.doc);
    for (const [id, reference] of earlierFiles.references) files.references.set(id, reference);
    for (const { id } of page ? filesIn(page.content) : []) if (earlierFiles.isDeleted(id)) files.noteDeletion(id, []);
    // Without a connection, the provider publishes no snapshot of the earlier document.
    earlier.disconnect();
    earlier.doc.destroy();
    await unlessStuck(provider, provider.whenDurable());
    this.lane = (await lanesOf(this.remuda, room)).document;
  }

  #open(room: Room): RemudaProvider {
    return new RemudaProvider(this.remuda, room, new Y.Doc(), { presence: false });
  }

  async #documentLanes(): Promise<string[]> {
    const ofFiles = await this.remuda.lane(FILES);
    const lanes: string[] = [];
    for await (const { lane, status } of this.remuda.lanes())
      if (status === "active" && lane !== ofFiles) lanes.push(lane);
    return lanes;
  }
}
