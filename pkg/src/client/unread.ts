import type { ReadMark, UnreadState } from "../access/read-marks.js";
import type { UnreadOptions } from "../access/unread.js";
import { notLoaded } from "../common/error.js";

/**
 * Asks a server's `StreamSet.unreadHandler` which lanes have messages after the user's marks. It needs no client, and makes one request for 500 marks.
 * The result leaves out the lanes that the user may not read, and those whose state the server cannot tell.
 *
 * Throws `client/invalid-argument`, `client/access-denied`, `client/access-unreachable` or `client/access-invalid`.
 * Its code loads at the first call, which throws `client/no-worker` if that fails.
 */
export async function fetchUnread(
  url: string | URL,
  marks: readonly ReadMark[],
  options?: UnreadOptions,
): Promise<UnreadState[]> {
  return (await import("../access/unread.js").catch(notLoaded)).requestUnread(url, marks, options);
}
