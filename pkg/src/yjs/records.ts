import { isSigned } from "../authors/magic.js";
import { authorError } from "../cbqs/author-error.js";
import type { Batch, BatchRecord } from "../cbqs/store/types.js";
import type { RemudaError } from "../common/error.js";
import type { Entry } from "../documents/message.js";

/** Why a record's author could not be checked. Skipping such a record would publish a snapshot without it. */
export function authorProblem({ payload, authorship, problem }: BatchRecord): RemudaError | null {
  if (payload) return !authorship && isSigned(payload) ? authorError("client/authors-off") : null;
  return problem ? authorError(problem) : null;
}

export function readableEntries({ records, committedAtMs }: Batch): Entry[] {
  return records.flatMap((record): Entry[] =>
    record.payload ? [[record.payload, Number(committedAtMs), record]] : [],
  );
}
