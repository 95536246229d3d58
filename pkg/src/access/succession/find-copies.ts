/** Searches a stream for the copies of uncertain appends. `crate/remuda/src/succession/search.rs` has the rules. */

import type { CopySearch, SearchResult } from "../../cbqs/held.js";
import type { Port } from "../../cbqs/page/port.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { RemudaError } from "../../common/error.js";
import { hasCode, isInterruption } from "../../common/failure.js";
import type { AccessAnswer } from "../types.js";

const LEADER_WAIT_MS = 1_000;

/** Has the leader search a lane for its uncertain entries. `former` is the last answer for the stream before. */
export async function findCopies(
  remuda: Remuda,
  lane: string,
  answer: AccessAnswer,
  former: AccessAnswer | undefined,
): Promise<SearchResult[]> {
  const port: Port<"findCopies"> = remuda.port;
  const search: CopySearch = {
    lane,
    class: answer.class,
    issuedAtMs: answer.redirection?.issuedAtMs,
    hasFloor: answer.redirection?.places?.maps.some(({ floor }) => floor !== ""),
    formerExpiredBeforeMs: former?.facts?.expiredBeforeMs,
    formerNowMs: former?.facts?.nowMs,
  };
  for (;;) {
    try {
      return await port.call("findCopies", [search]);
    } catch (thrown) {
      const error = RemudaError.from(thrown);
      const hasLeaderEnded = isInterruption(error) || hasCode(error, ["client/closed", "client/owner-*"]);
      if (remuda.ended || !hasLeaderEnded) throw thrown;
    }
    await remuda.wait(LEADER_WAIT_MS);
  }
}
