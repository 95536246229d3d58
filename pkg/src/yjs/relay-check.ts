/**
 * A member signs the lost records of others anew, so readers cannot see their first signers.
 * A provider can put a former writer's record into a second history, at a place before the revocation.
 * A record is therefore relayed only if its signer may still write, or if this device had it before the revocation.
 */
import type { Port } from "../cbqs/page/port.js";
import { backoffMs } from "../common/backoff.js";
import { RemudaError } from "../common/error.js";
import { Alarm, type Failures, oneMore } from "../common/scheduling.js";
import type { Signers } from "../documents/row-store.js";
import type { Document } from "./document.js";
import type { Edit } from "./edits.js";
import { hasFootprint, mergeFootprints } from "./footprint.js";
import { divide } from "./rewrite.js";
import type { Stream } from "./stream.js";

export class RelayCheck {
  /** The signers of an edit that had lost the right. An edit without any is ready to be sent. */
  readonly #refused = new WeakMap<Edit, string[]>();
  readonly #retry: Alarm;
  #state: "idle" | "asking" | "paused" = "idle";
  #failures: Failures = {};

  constructor(
    private readonly document: Document,
    private readonly stream: Stream,
    private readonly lane: string,
  ) {
    this.#retry = new Alarm(document.signal, () => this.#resume());
  }

  get error(): RemudaError | undefined {
    return this.#failures.error;
  }

  /**
   * Returns the unsent edits that may leave now, and checks the others. Own edits may build on refused content,
   * so they wait for the first attempt. `isComplete` says whether the replica has all that the stream has.
   */
  filter(unsent: Edit[], isComplete: boolean): Edit[] {
    const unchecked = unsent.filter((edit) => edit.row.signers && !this.#refused.has(edit));
    if (unchecked.length === 0) this.#failures = {};
    else if (this.#state === "idle") void this.#ask(unchecked);
    if (unchecked.length > 0 && !this.#failures.attempts) return [];
    const mixed = isComplete ? unsent.filter((edit) => this.#refused.get(edit)?.length) : [];
    for (const edit of mixed) this.#exclude(edit);
    // That has changed the edits, which wakes the sender again.
    if (mixed.length > 0) return [];
    return unsent.filter((edit) => !edit.row.signers || this.#refused.get(edit)?.length === 0);
  }

  async #ask(edits: Edit[]): Promise<void> {
    const { doc } = this.document.replica;
    const footprints = edits.flatMap(({ row }) => Object.entries(row.signers as Signers));
    const signers = new Set(footprints.flatMap(([signer, footprint]) => (hasFootprint(doc, footprint) ? [] : signer)));
    const { remuda } = this.stream;
    const port: Port<"formerWriters"> = remuda.port;
    this.#state = "asking";
    try {
      const former = new Map(remuda.session.authors && (await port.call("formerWriters", [[...signers], this.lane])));
      for (const edit of edits) {
        const refused = Object.entries(edit.row.signers as Signers)
          .filter(([signer, { receivedAtMs }]) => receivedAtMs >= (former.get(signer) ?? Infinity))
          .map(([signer]) => signer);
        this.#refused.set(edit, refused);
      }
      this.#resume();
    } catch (thrown) {
      this.#state = "paused";
      this.#failures = oneMore(this.#failures, RemudaError.from(thrown), false);
      this.#retry.retryWithin(backoffMs(this.#failures.attempts));
      this.document.changed();
    }
  }

  #resume(): void {
    this.#state = "idle";
    this.document.changed();
  }

  #exclude(edit: Edit): void {
    const { document } = this;
    const { bytes, signers = {}, origin } = edit.row;
    const refused = this.#refused.get(edit) ?? [];
    const footprint = mergeFootprints(refused.flatMap((signer) => signers[signer] ?? []));
    const { part, rest } = divide(bytes, footprint, document.replica.doc);
    this.#refused.set(edit, []);
    document.unaccepted.add(part, origin === "lost");
    document.edits.rewrite(edit, rest);
    document.showVerified([]);
  }
}
