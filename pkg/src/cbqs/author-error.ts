import { RemudaError } from "../common/error.js";

const CODES = {
  "client/author-rejected": [
    "surface",
    "A message, a job, or a document's record or snapshot was skipped, because no member who could write its lane signed it.",
  ],
  "client/author-unchecked": [
    "retry",
    "The access endpoint gave no certificate for a record's key. Check that it runs.",
  ],
  "client/author-unknown": [
    "surface",
    "A document's record was skipped, because the access endpoint does not know its key. If the owner's state was lost, restore it.",
  ],
  "client/authors-off": [
    "surface",
    "The stream has signed records. Pass `authors: true` where the server opens the stream, then connect again.",
  ],
} as const;

export type AuthorCode = keyof typeof CODES;

export function authorError(code: AuthorCode, details = ""): RemudaError {
  const [remedy, meaning] = CODES[code];
  return new RemudaError({ code, remedy, meaning, details });
}
