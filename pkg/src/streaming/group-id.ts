/** A backend reads the topic of a message from its `data`. Without the group's id there, the message goes to another topic and never comes back. */
import { bytesToHex } from "../common/hex.js";
import type { Preparation, Prepared } from "./processor.js";

/** An MLS message has the id after a short header. Any other starts with it. */
const HEADER_BYTES = 64;

export function requireGroupId({ group }: Preparation, prepared: Prepared): Prepared {
  // The engine refuses an answer of another shape.
  if (!(prepared?.data instanceof Uint8Array)) return prepared;
  if (bytesToHex(prepared.data.subarray(0, HEADER_BYTES)).includes(group.slice(2))) return prepared;
  throw new Error(
    "`prepare` returned `data` without the group's id, so the backend would file it under another topic. Start `data` with the 16 bytes of the hexadecimal `group.slice(2)`.",
  );
}
