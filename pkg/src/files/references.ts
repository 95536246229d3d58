/** Finds the file references in a message. */
import { RemudaError } from "../common/error.js";
import { type FileReference, toReference } from "./format.js";

/** The references at any depth of a JSON value, breadth first. `name` is the one beside a reference. */
export function findReferences(json: unknown): (FileReference & { name?: string })[] {
  const found: (FileReference & { name?: string })[] = [];
  const values = [json];
  for (const value of values) {
    if (typeof value !== "object" || value === null) continue;
    for (const member of Object.values(value)) values.push(member);
    const reference = "hash" in value && "key" in value && asReference(value);
    const name = "name" in value && typeof value.name === "string" ? { name: value.name } : {};
    if (reference) found.push({ ...reference, ...name });
  }
  return found;
}

function asReference(value: object): FileReference | null {
  return orNull(() => toReference(value as FileReference));
}

/** Null for malformed input. */
export function orNull<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch (thrown) {
    if (RemudaError.is(thrown) || thrown instanceof SyntaxError) return null;
    throw thrown;
  }
}
