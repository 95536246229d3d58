/** Reads the bytes of a saved fixture, so that a capture can check what it has saved. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { readFolder } from "./folder.js";
import type { Profile } from "./profile.js";

export function profileIn(fixture: string): Profile {
  return JSON.parse(gunzipSync(readFileSync(join(fixture, "browser.json.gz"))).toString());
}

export function rowsIn(fixture: string, database: string, store: string) {
  const { databases } = profileIn(fixture);
  return databases.find(({ name }) => name === database).stores[store];
}

/** A saved key or value. Binary data has its own bytes, and any other value those of its JSON. */
export function bytesOf(saved: unknown): Buffer {
  const { $bytes, $buffer } = saved as Record<string, string>;
  const base64 = $bytes ?? $buffer;
  return base64 === undefined ? Buffer.from(JSON.stringify(saved)) : Buffer.from(base64, "base64");
}

/** Every key and value of the browser's databases. */
export function browserBytes(fixture: string): Buffer {
  const { databases } = profileIn(fixture);
  const rows = databases.flatMap(({ stores }) => Object.values(stores).flat());
  return Buffer.concat(rows.flat().map(bytesOf));
}

/** Every file of one folder of a fixture. */
export function folderBytes(fixture: string, folder: string): Buffer {
  return Buffer.concat(Object.values(readFolder(join(fixture, folder))));
}

/** The entries of the owner's state that have this field. */
export function statesWith(fixture: string, field: string) {
  const files = Object.entries(readFolder(join(fixture, "owner/state")));
  const entries = files.filter(([name]) => name.endsWith(".json"));
  const states = entries.map(([, bytes]) => JSON.parse(Buffer.from(bytes).toString()));
  return states.filter((state) => field in state);
}
