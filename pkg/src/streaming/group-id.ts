/** Remuda's backend reads the topic of a message from its `data`. An application's own backend may route it otherwise. */
import { bytesToHex } from "../common/hex.js";
import type { Preparation, Prepared } from "./processor.js";

/** An MLS message has the id after a short header. Any other starts with it. */
const HEADER_BYTES = 64;

type Prepare = (preparation: Preparation) => Prepared;

/** Wraps `prepare`, and warns of the first message whose `data` lacks the group's id. */
export function warnWithoutGroupId(prepare: Prepare): Prepare {
  let hasWarned = false;
  return (preparation) => {
    const prepared = prepare(preparation);
    // The engine refuses an answer of another shape.
    if (hasWarned || !(prepared?.data instanceof Uint8Array)) return prepared;
    if (bytesToHex(prepared.data.subarray(0, HEADER_BYTES)).includes(preparation.group.slice(2))) return prepared;
    hasWarned = true;
    console.warn(
      "remuda: `prepare` returned `data` without the group's id. Remuda's backend files such a message under another topic, so it stays unconfirmed. Unless your backend routes it otherwise, start `data` with the bytes of the hexadecimal `group.slice(2)`.",
    );
    return prepared;
  };
}
