import { RemudaError } from "../common/error.js";

const CODES = {
  "client/author-rejected": ["surface", "A document's record was skipped, because no current member signed it."],
  "client/author-unchecked": [
    "retry",
    "The access endpoint gave no certificate for a record's key. Check that it runs.",
  ],
  "client/author-unknown": [
    "surface",
    "The access endpoint does not know the key that signed a record. Restore its latest state, or call `acceptGap()`.",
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
