/** Gives the active data key on the key stream to a device that the owner has admitted again after a rotation. */

import type { StreamRecord } from "../base/types.js";
import { publishKeys } from "../owner/key-batches.js";
import type { Owner } from "../owner/owner.js";
import { isStale } from "../state/generation.js";
import type { Change, StreamState } from "../state/state.js";
import { lacksEnvelope, noteEnvelope } from "./devices.js";

interface Request {
  memberKey: string;
  generation: number;
}

export class Envelopes {
  readonly #waiting = new Set<Request>();

  constructor(private readonly owner: Owner) {}

  /** `stream` is the record that the device's grant was issued for. Devices that wait together share one key batch. */
  async send(state: StreamState, stream: StreamRecord, memberKey: string): Promise<void> {
    const request = { memberKey, generation: Number(stream.encryptionGeneration) };
    if (!lacksEnvelope(state, memberKey, request.generation)) return;
    this.#waiting.add(request);
    try {
      await this.owner.state.exclusive(async (change) => this.#waiting.has(request) && this.#publish(change));
    } finally {
      this.#waiting.delete(request);
    }
  }

  async #publish(change: Change): Promise<void> {
    const { owner } = this;
    const { stream } = await owner.read();
    const state = await owner.state.load();
    if (state.revoked || isStale(state, stream)) return;
    const [generation, requests] = [Number(stream.encryptionGeneration), [...this.#waiting]];
    // A device that was admitted before a later rotation must be admitted again.
    const admitted = new Set(requests.filter((it) => it.generation === generation).map((it) => it.memberKey));
    const recipients = [...admitted].filter((memberKey) => lacksEnvelope(state, memberKey, generation));
    if (recipients.length > 0) {
      await publishKeys(owner, stream.encryptionGeneration, recipients);
      await change((latest) => {
        for (const memberKey of recipients) noteEnvelope(latest, memberKey, generation);
      });
    }
    for (const request of requests) this.#waiting.delete(request);
  }
}
