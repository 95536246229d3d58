/** The text of an entry in the owner's state. Every release refuses an entry of a later version than its own. */
import { describe } from "../../common/common-error.js";
import { adminError } from "../base/error.js";
import type { PagedState } from "./removal-archive.js";
import type { StreamState } from "./state.js";
import { fromVersion1, type Version1 } from "./version-1.js";

export const STATE_VERSION = 2;
/** The version of an entry that names a page. Release 0.8.0 would overlook its erasures and removals. */
const ARCHIVING_VERSION = 3;

/** Keeps unknown fields. Throws `admin/state` for a damaged or newer entry. */
export function decodeState(text: string): PagedState {
  const entry = parse(text);
  if (entry instanceof Error) throw entry;
  if (entry.version > ARCHIVING_VERSION)
    throw adminError("admin/state", `version ${entry.version} needs a newer release of Remuda`);
  return entry.version === 1 ? fromVersion1(entry) : { ...entry, version: STATE_VERSION };
}

export function encodeState(state: PagedState): string {
  return JSON.stringify(state.archived || state.removalsPage ? { ...state, version: ARCHIVING_VERSION } : state);
}

/** Null for a damaged entry, and for any other text. */
export function versionOf(text: string): number | null {
  const entry = parse(text);
  return entry instanceof Error ? null : entry.version;
}

function parse(text: string): StreamState | Version1 | Error {
  let entry: StreamState | Version1 | null;
  try {
    entry = JSON.parse(text);
  } catch (thrown) {
    return adminError("admin/state", `it is damaged (${describe(thrown)}); restore or delete it`, thrown);
  }
  if (entry && entry.version > ARCHIVING_VERSION) return entry;
  if (!Array.isArray(entry?.members)) return adminError("admin/state", "it has no member list; restore or delete it");
  if (entry.version === 1 || (entry.version >= STATE_VERSION && entry.life?.phase)) return entry;
  return adminError("admin/state", "it has no version or phase; restore or delete it");
}
