/** Finds the held outbox entries of a saved browser. `crate/position/src/outbox/rows.rs` has their format. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import type { Profile } from "./profile.js";

const REASONS = ["behind", "unconfirmed", "set-aside", "moved", "uncertain"];
/** The end of a held entry's key, in hexadecimal. The number zero is the head of the held entries. */
const HELD_KEY = /f{16}(?!0{16})[0-9a-f]{16}$/;

function bytesOf(saved: unknown): Buffer {
  const { $bytes, $buffer } = saved as Record<string, string>;
  return Buffer.from($bytes ?? $buffer, "base64");
}

/** Why each entry is held. */
export function holdsIn(fixture: string): string[] {
  const profile: Profile = JSON.parse(gunzipSync(readFileSync(join(fixture, "browser.json.gz"))).toString());
  const rows = profile.databases.find(({ name }) => name === "remuda").stores.outbox;
  const held = rows.filter(([key]) => HELD_KEY.test(bytesOf(key).toString("hex")));
  return held.map(([, row]) => REASONS[bytesOf(row)[0] - 1]);
}
