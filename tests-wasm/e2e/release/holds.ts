/** Finds the held outbox entries of a saved browser. `crate/position/src/outbox/rows.rs` has their format. */
import { bytesOf, rowsIn } from "./stored.js";

const REASONS = ["behind", "unconfirmed", "set-aside", "moved", "uncertain"];
/** The end of a held entry's key, in hexadecimal. The number zero is the head of the held entries. */
const HELD_KEY = /f{16}(?!0{16})[0-9a-f]{16}$/;

/** Why each entry is held. */
export function holdsIn(fixture: string): string[] {
  const rows = rowsIn(fixture, "remuda", "outbox");
  const held = rows.filter(([key]) => HELD_KEY.test(bytesOf(key).toString("hex")));
  return held.map(([, row]) => REASONS[bytesOf(row)[0] - 1]);
}
