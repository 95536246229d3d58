/** Verified access to the snapshot and the archived batches of one lane. It does not interpret the content. */

import type { StoreClient } from "../../cbqs/page/store/client.js";
import type { Batch, Checkpoint, HistoryPage, LaneHead, OpenedSnapshot, PlaceKey } from "../../cbqs/store/types.js";
import { Backoff } from "../../common/backoff.js";
import { RemudaError } from "../../common/error.js";
import { isDamage } from "../../common/failure.js";
import { jsonObject } from "../../common/http.js";
import { earlier, later, NEVER } from "../../common/place.js";
import { entriesOf } from "../../documents/content.js";
import { costOfContent } from "../../documents/cost.js";
import type { Entry } from "../../documents/message.js";
import { chunks } from "../base/each.js";
import { adminError } from "../base/error.js";

/** A snapshot's signer is unknown until the client has read the chain for an earlier admin key. These retries take about seven seconds. */
const SIGNER_RETRIES = 7;

/** One kept snapshot, by the provider's unsigned word. */
interface SnapshotVersion {
  number: number;
  place: PlaceKey;
  storedAtMs: number;
}

/** A readable snapshot. */
export interface Snapshot {
  entries: Entry[];
  end: Checkpoint;
}

/** The provider's unsigned index of a lane, and its last checkpoint of the stream. */
export interface LaneIndex extends LaneHead {
  checkpoint: Checkpoint | null;
}

const LANES_PER_QUERY = 1_024;
/** The snapshots or archives that are in memory at once. */
export const PARALLEL_DOCUMENTS = 8;

/** The index of each lane, in their order. */
export async function indexesOf(client: StoreClient, wanted: string[]): Promise<LaneIndex[]> {
  const indexes: LaneIndex[] = [];
  for (const asked of chunks(wanted, LANES_PER_QUERY)) {
    const { checkpoint, lanes } = await client.heads({ lanes: asked });
    for (const [at, lane] of asked.entries()) {
      const head = lanes[at];
      if (!head) throw RemudaError.client("client/snapshot-store", `it did not answer for lane ${lane}`);
      indexes.push({ ...head, lane, checkpoint });
    }
  }
  return indexes;
}

/** The current snapshot and the kept batches, through any client. The provider chooses which of them it shows. */
export class LaneStore {
  constructor(
    readonly client: StoreClient,
    readonly lane: string,
  ) {}

  async index(): Promise<LaneIndex> {
    const [index] = await indexesOf(this.client, [this.lane]);
    return index as LaneIndex;
  }

  /** The current snapshot. Null if there is none, or if it is damaged. One above the limits may be honest, so a copy keeps it. */
  async snapshot(index: LaneIndex): Promise<Snapshot | null> {
    const file = await this.client.getSnapshot(this.lane);
    if (!file && index.snapshot)
      throw adminError("admin/copy-incomplete", `the snapshot of lane ${this.lane} is listed, but not served`);
    const opened = file && (await this.open(file));
    if (!opened || opened instanceof RemudaError) return null;
    const entries = costOfContent(opened.content).verdict === "malformed" ? null : entriesOf(opened.content);
    return entries && { entries, end: opened.end };
  }

  /** Verifies and decrypts a file. Returns the error of a snapshot that no member can use. */
  async open(file: Uint8Array): Promise<OpenedSnapshot | RemudaError> {
    const backoff = new Backoff({ firstMs: 64 }, this.client);
    for (let retries = 0; ; retries++) {
      try {
        return await this.client.openSnapshot(this.lane, file);
      } catch (thrown) {
        const error = RemudaError.from(thrown);
        if (!isDamage(error)) throw error;
        if (error.code !== "admission/snapshot-signer" || retries === SIGNER_RETRIES) return error;
        await backoff.wait();
      }
    }
  }

  /** One page of the batches that end at `place` or later. */
  pageFrom(place: PlaceKey): Promise<HistoryPage> {
    const number = BigInt(`0x0${place}`);
    return this.client.history(this.lane, number === 0n ? "" : (number - 1n).toString(16).padStart(32, "0"));
  }

  /** The batches that the index lists between two places. Nothing proves that it lists them all. */
  async batches(index: LaneIndex, after: PlaceKey, through: PlaceKey = NEVER): Promise<HistoryPage> {
    const found: Batch[] = [];
    let { expired } = index;
    for (let place = after; place < earlier(index.last, through); ) {
      const page = await this.client.history(this.lane, place);
      const [first, last] = [page.batches[0], page.batches.at(-1)];
      if (first ? first.end.place <= place : page.expired < index.last)
        throw RemudaError.client("client/snapshot-store", "its history does not match its index");
      expired = later(expired, page.expired);
      if (!last) break;
      found.push(...page.batches.filter(({ end }) => end.place <= through));
      place = last.end.place;
    }
    return { batches: found, expired: earlier(expired, through) };
  }

  /** Stores `content`, which must be complete through `end`, as the lane's snapshot under the active data key. */
  async publish(content: Uint8Array, end: Checkpoint): Promise<void> {
    if (costOfContent(content).verdict !== "within-limits")
      throw RemudaError.client("client/snapshot-refused", `lane ${this.lane} exceeds the limits of a document`);
    await this.publishCopy(content, end);
  }

  /** The same for the content of another snapshot, whatever its size. */
  async publishCopy(content: Uint8Array, end: Checkpoint): Promise<void> {
    const { client, lane } = this;
    const { generation } = await client.heads({ lanes: [] });
    await client.putSnapshot(lane, await client.sealSnapshot(lane, end.receipt, content, generation));
  }
}

interface KeptFile extends SnapshotVersion {
  file: Uint8Array;
}

/** Adds the earlier snapshots. `request` posts to a route of the store with the owner's own signature. */
export class LaneArchive extends LaneStore {
  constructor(
    client: StoreClient,
    lane: string,
    private readonly request: (route: string, body: string) => Promise<Uint8Array>,
  ) {
    super(client, lane);
  }

  /** Oldest first. The last is the current one. */
  async versions(): Promise<SnapshotVersion[]> {
    const versions = jsonObject(await this.request(`${this.lane}/versions`, ""))?.versions;
    if (!Array.isArray(versions)) throw RemudaError.client("client/snapshot-store", "its answer lists no versions");
    return versions;
  }

  /** The versions up to a time, oldest first. A member's upload can delete a listed one, and they are then listed again. */
  async keptFiles(untilMs: number): Promise<KeptFile[]> {
    const files = new Map<number, Uint8Array>();
    let retries: number | undefined;
    do {
      const versions = (await this.versions()).filter(({ storedAtMs }) => storedAtMs <= untilMs);
      const kept: KeptFile[] = [];
      // The newest versions are replaced soonest.
      for (const version of versions.reverse()) {
        const file = files.get(version.number) ?? (await this.file(version.number));
        if (!file) continue;
        files.set(version.number, file);
        kept.unshift({ ...version, file });
      }
      if (kept.length === versions.length) return kept;
      // The past gains no versions, so a read of it needs at most one retry for each.
      retries ??= versions.length;
    } while (retries-- > 0);
    throw RemudaError.client("client/snapshot-store", "a snapshot was replaced while it was read; try again");
  }

  /** The file of a version, by default the current one. Null if there is none. */
  async file(version?: number): Promise<Uint8Array | null> {
    const file = await this.request(`${this.lane}/get`, String(version ?? ""));
    return file.length > 0 ? file : null;
  }
}
