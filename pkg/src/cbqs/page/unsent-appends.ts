/** The appends of one client that are not durable, for `UnsentWork`. */
import type { RemudaError } from "../../common/error.js";
import { hasCode } from "../../common/failure.js";
import type { Backlog } from "../../runtime/unsent-work.js";
import type { AppendTicket } from "./ticket.js";

/** The provider has acknowledged the record, or the application no longer wants it sent. */
const NO_LOSS = ["outbox/unverified", "outbox/withdrawn", "outbox/expired", "client/signed-out"];

export class UnsentAppends {
  #storing = 0;
  /** By entry, with the failure of those that have ended. */
  readonly #tickets = new Map<bigint, { ticket: AppendTicket; error?: RemudaError }>();

  /** Counts an append from its call on. */
  async track(append: () => Promise<AppendTicket>): Promise<AppendTicket> {
    this.#storing += 1;
    const ticket = await append().finally(() => {
      this.#storing -= 1;
    });
    const tracked: { ticket: AppendTicket; error?: RemudaError } = { ticket };
    this.#tickets.set(ticket.entry, tracked);
    ticket.onEnd((error) => {
      if (error && !hasCode(error, NO_LOSS)) tracked.error = error;
      else this.forget(ticket.entry);
    });
    return ticket;
  }

  forget(entry: bigint): void {
    this.#tickets.delete(entry);
  }

  /** Forgets the failures that the application has got from their tickets. */
  forgetReported(): void {
    for (const [entry, { ticket, error }] of this.#tickets) if (error && ticket.isFailureRead) this.forget(entry);
  }

  get backlog(): Backlog {
    const errors = [...this.#tickets.values()].flatMap(({ error }) => error ?? []);
    return { count: this.#storing + this.#tickets.size, blocked: errors.length, error: errors[0] };
  }
}
