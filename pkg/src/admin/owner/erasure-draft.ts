/** Collects the entries of one decision to erase. It stores nothing. */
import { lineageOf, ownPosition } from "../../access/succession/origin.js";
import { placeOf } from "../../cbqs/messages/placed.js";
import { lacksOrigin, positionOf } from "../../cbqs/messages/position.js";
import type { PlaceKey } from "../../common/place.js";
import type { StreamRecord } from "../base/types.js";
import { type Appended, type ChangeRecord, isOwnEdit } from "../records/read-threads.js";
import type { ErasedFile, ErasedMessage, Erasures } from "../state/erasures.js";
import type { StreamState } from "../state/state.js";
import { type Attachments, attachmentsOf } from "./attachments.js";
import { describeLanes } from "./erased-lanes.js";
import type { Owner } from "./owner.js";

export interface Placed {
  lane: string;
  place: PlaceKey;
  messageId: string;
}

/** The fields of an entry that its record does not give. */
export type Details = Partial<Omit<ErasedMessage, "messageId" | "lane" | "lacksOrigin">>;

export function placed(record: Appended): Placed {
  return { lane: record.lane, place: placeOf(record), messageId: record.messageId };
}

export class ErasureDraft {
  readonly atMs: number = Date.now();
  /** By hash. */
  readonly files: Map<string, ErasedFile> = new Map();
  /** The hashes of all files that the messages and their edits name. */
  readonly mentioned: Set<string> = new Set();
  /** By place. */
  readonly #records = new Map<PlaceKey, { lane: string; entry: ErasedMessage }>();
  readonly #lineage: Parameters<typeof positionOf>[0];

  constructor(
    private readonly owner: Owner,
    private readonly state: StreamState,
  ) {
    this.#lineage = { streamId: owner.streamId, ...lineageOf(owner.streamId, state.redirection) };
  }

  /** How many records it has. */
  get count(): number {
    return this.#records.size;
  }

  /** The first entry of a record counts. */
  add({ lane, place, messageId }: Placed, details: Details): ErasedMessage {
    const position = details.position ?? positionOf(this.#lineage, place, messageId);
    const entry: ErasedMessage = { atMs: this.atMs, ...details, position, messageId };
    if (lacksOrigin(position)) {
      entry.position = ownPosition(this.owner.streamId, this.state.redirection, place, messageId);
      entry.lacksOrigin = true;
    }
    if (!this.#records.has(place)) this.#records.set(place, { lane, entry });
    return entry;
  }

  /** Adds an edit or a reaction, on the terms of its message. `lane` is the message's. */
  async addChange(found: ChangeRecord, lane: string, message: Details): Promise<void> {
    const { record, change } = found;
    const content = isOwnEdit(found) ? record.payload : null;
    const attachments = await attachmentsOf(this.owner, content, change.message.author);
    const { askedBy, position: belongsTo } = message;
    this.add(placed(record), { askedBy, belongsTo, ...this.attach(attachments, lane, message) });
  }

  /** Notes the files of a record. Returns the field of its entry. */
  attach({ own, foreign }: Attachments, lane: string, { erasesFiles, askedBy }: Details): Details {
    for (const hash of [...own, ...foreign]) this.mentioned.add(hash);
    if (erasesFiles) for (const hash of own) this.files.set(hash, { hash, lane, atMs: this.atMs, askedBy });
    return own.length > 0 ? { attached: own } : {};
  }

  async finish(stream: StreamRecord): Promise<Required<Pick<Erasures, "erasedMessages" | "erasedFiles">>> {
    const records = [...this.#records.values()];
    const ids = records.map(({ lane }) => lane);
    const lanes = await describeLanes(this.owner, stream, ids);
    const erasedMessages = records.map(({ lane, entry }) => ({ ...entry, lane: lanes.get(lane) }));
    return { erasedMessages, erasedFiles: [...this.files.values()] };
  }
}
