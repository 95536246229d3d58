/** The owner's verified access to what the snapshot store holds of one lane. It does not interpret the content. */
import type { Remuda } from "../cbqs/remuda.js";
import type { Batch, Checkpoint, OpenedSnapshot, PlaceKey } from "../cbqs/store/types.js";
import { RemudaError } from "../common/error.js";
import { jsonObject } from "../common/http.js";
import type { Owner } from "./owner.js";
import { storeRequest } from "./store-request.js";

/** A snapshot's signer is unknown until the client has read the chain for an earlier admin key. It gets this long. */
const SIGNER_WAITS_MS = [50, 100, 200, 400, 800, 1_600, 3_200];
/** Failures that lie in the snapshot itself. Any other failure may pass, so it is thrown. */
const DAMAGED = /^(decode|verify|admission)\/|^client\/author-rejected$/;

/** One kept snapshot, by the provider's unsigned word. */
export interface SnapshotVersion {
  number: number;
  place: PlaceKey;
  storedAtMs: number;
}

export interface LaneRecords {
  batches: Batch[];
  /** The last batch that is gone. Batches before it may be missing too. */
  expired: PlaceKey;
  /** The stream's last checkpoint. The lane has no batch between the last of `batches` and it. */
  end: Checkpoint | null;
  /** The place of the snapshot, by the provider's index. */
  snapshot: PlaceKey;
}

/** The current snapshot and the kept records, through any client. */
export class LaneReader {
  constructor(
    readonly remuda: Remuda,
    readonly lane: string,
  ) {}

  /** The file of the current snapshot, or null. */
  current(): Promise<Uint8Array | null> {
    return this.remuda.worker.call("getSnapshot", [this.lane]);
  }

  /** Verifies and decrypts a file. Returns the error of a snapshot that no member can use. */
  async open(file: Uint8Array): Promise<OpenedSnapshot | RemudaError> {
    for (const waitsMs = [...SIGNER_WAITS_MS]; ; ) {
      try {
        return await this.remuda.worker.call("openSnapshot", [this.lane, file]);
      } catch (thrown) {
        const error = RemudaError.from(thrown);
        if (!DAMAGED.test(error.code)) throw error;
        const waitMs = error.code === "admission/snapshot-signer" ? waitsMs.shift() : undefined;
        if (waitMs === undefined) return error;
        await this.remuda.wait(waitMs);
      }
    }
  }

  /** Every kept batch after a place, verified. A record without a payload is one that no data key decrypts. */
  async records(after: PlaceKey): Promise<LaneRecords> {
    const { worker } = this.remuda;
    const { checkpoint, lanes } = await worker.call("heads", [{ lanes: [this.lane] }]);
    const [head] = lanes;
    if (!head) throw RemudaError.client("client/snapshot-store", `it did not answer for lane ${this.lane}`);
    const result: LaneRecords = { batches: [], expired: head.expired, end: checkpoint, snapshot: head.snapshot };
    for (let place = after; place < head.last; ) {
      const { expired, batches } = await worker.call("history", [this.lane, place]);
      const last = batches.at(-1)?.end;
      const isInOrder = batches.every(({ end }, index) => end.place > (batches[index - 1]?.end.place ?? place));
      if (last ? !isInOrder : expired < head.last)
        throw RemudaError.client("client/snapshot-store", "its history does not match its index");
      if (expired > result.expired) result.expired = expired;
      if (!last) break;
      result.batches.push(...batches);
      if (last.place > (result.end?.place ?? "")) result.end = last;
      place = last.place;
    }
    // The owner has every key but one that a rotation has just made. Such a record is not damaged.
    if (result.batches.some(({ records }) => records.some(({ sealed }) => sealed === "encryption/no-key"))) {
      const meaning = "The data key was rotated while the document was read. Try again.";
      throw new RemudaError({ code: "encryption/no-key", remedy: "retry", meaning });
    }
    return result;
  }

  /** Stores `content`, which must be complete through `end`, as the lane's snapshot under the active data key. */
  async publish(content: Uint8Array, end: Checkpoint): Promise<void> {
    const { worker } = this.remuda;
    const { generation } = await worker.call("heads", [{ lanes: [] }]);
    const file = await worker.call("sealSnapshot", [this.lane, end.receipt, content, generation]);
    await worker.call("putSnapshot", [this.lane, file]);
  }
}

/** Adds the earlier snapshots, for which the owner signs its own requests. */
export class LaneArchive extends LaneReader {
  constructor(
    private readonly owner: Owner,
    remuda: Remuda,
    lane: string,
  ) {
    super(remuda, lane);
  }

  /** Oldest first. The last is the current one. */
  async versions(): Promise<SnapshotVersion[]> {
    const versions = jsonObject(await this.#request("versions", ""))?.versions;
    if (!Array.isArray(versions)) throw RemudaError.client("client/snapshot-store", "its answer lists no versions");
    return versions;
  }

  /** The file of a version, by default the current one. Null if there is none. */
  async file(version?: number): Promise<Uint8Array | null> {
    const file = await this.#request("get", String(version ?? ""));
    return file.length > 0 ? file : null;
  }

  #request(action: string, body: string): Promise<Uint8Array> {
    return storeRequest(this.owner, this.remuda, `${this.lane}/${action}`, body);
  }
}
