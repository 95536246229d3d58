/** The request and the answer that `fetchUnread` and `StreamSet.unreadHandler` share. */
import { markPosition, POSITION } from "../cbqs/messages/position.js";
import { invalid, isName, toId } from "../common/arguments.js";

/** The marks of one request. */
export const MAX_MARKS = 500;
/** Above that many marks with the longest names. */
export const MAX_BODY_BYTES = 2 << 20;
const MAX_NAME_LENGTH = 256;
/** In place of a position: the mark that the provider stores for the user. */
export const INBOX_MARK = "inbox";

/** How far a user has read one lane of one tenant. */
export interface ReadMark {
  /** The name that `StreamSet.get` takes. */
  tenant: string;
  /** The name that `Remuda.messages` takes. */
  lane: string;
  /** The `position` of the last message that the user has read. Without it, any message is unread. `"inbox"` stands for the user's mark in an inbox. */
  position?: string | null | undefined;
}

/** Whether a lane has messages after a {@link ReadMark}. It is the provider's unsigned word. */
export interface UnreadState {
  tenant: string;
  lane: string;
  isUnread: boolean;
  /** The position of the lane's last record, or null without one. Store it to mark everything as read. */
  position: string | null;
}

/** Returns copies without the application's other fields. Throws `client/invalid-argument`. */
export function checkMarks(marks: unknown): ReadMark[] {
  if (!Array.isArray(marks)) throw invalid("marks", "a list of { tenant, lane, position }", marks);
  return marks.map((mark: ReadMark) => {
    const { tenant, lane, position = null } = { ...mark };
    for (const [field, name] of Object.entries({ tenant, lane }))
      if (typeof name !== "string" || !name || name.length > MAX_NAME_LENGTH)
        throw invalid(field, `a string of 1 to ${MAX_NAME_LENGTH} characters`, name);
    if (!isName(lane)) toId(lane, "lane", true);
    if (position === INBOX_MARK) return { tenant, lane, position };
    if (position !== null && !(typeof position === "string" && POSITION.test(position)))
      throw invalid("position", 'a message\'s `position`, "inbox" or null', position);
    return { tenant, lane, position: position && markPosition(position) };
  });
}
