import { isSigned } from "../authors/magic.js";
import { authorError } from "../cbqs/author-error.js";
import type { BatchRecord } from "../cbqs/store/types.js";
import type { RemudaError } from "../common/error.js";

/** Why a record's author could not be checked. Skipping such a record would publish a snapshot without it. */
export function authorProblem({ payload, authorship, problem }: BatchRecord): RemudaError | null {
  if (payload) return !authorship && isSigned(payload) ? authorError("client/authors-off") : null;
  return problem ? authorError(problem) : null;
}
