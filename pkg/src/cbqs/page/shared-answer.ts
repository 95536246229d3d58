/** The leader asks the access endpoint for a follower whose own token fails. */
import type { AuthorsAnswer } from "../author-types.js";
import type { Session } from "./session.js";

/** The parts of the endpoint's answer that one tab sends to another. They hold no secret. */
export interface SharedAnswer {
  streamId: string;
  grant: string;
  authors?: AuthorsAnswer | undefined;
}

/** Asks about these authors, or else for a renewal. */
export type AskForTab = (authorIds?: string[]) => Promise<SharedAnswer | undefined>;

/** Only the clients of an access endpoint have an entry. */
export const askers: WeakMap<Session, AskForTab> = new WeakMap();
