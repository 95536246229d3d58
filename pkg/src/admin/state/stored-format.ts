/**
 * The text of an entry in the owner's state. It has the life cycle as separate fields, because servers of earlier
 * releases may share the state. No other file reads or writes those fields.
 */
import { describe } from "../../common/common-error.js";
import { adminError } from "../base/error.js";
import {
  ACTIVE,
  awaitedBy,
  awaitTenant,
  type Life,
  type Migration,
  markClosed,
  markTenantDeleted,
  migrationOf,
  recordCopy,
  replaceBy,
  successorOf,
  wasClosed,
} from "./life-cycle.js";
import type { StreamState } from "./state.js";

interface StoredLife {
  awaits?: string | undefined;
  migration?: Migration | undefined;
  successor?: string | undefined;
  isClosed?: true | undefined;
  isDeleted?: true | undefined;
}

export type StoredState = Omit<StreamState, "life"> & StoredLife;

/** Keeps unknown fields. Throws `admin/state` for a damaged or newer entry. */
export function decodeState(text: string): StreamState {
  const { awaits, migration, successor, isClosed, isDeleted, ...rest } = parse(text);
  let life: Life = ACTIVE;
  if (awaits) life = awaitTenant(life, awaits);
  if (migration) life = recordCopy(life, migration);
  if (successor) life = replaceBy(life, successor);
  if (isClosed) life = markClosed(life);
  if (isDeleted) life = markTenantDeleted(life);
  return { ...rest, life };
}

export function encodeState({ life, ...rest }: StreamState): string {
  const stored: StoredState = {
    ...rest,
    awaits: awaitedBy(life),
    migration: migrationOf(life),
    successor: successorOf(life),
    isClosed: wasClosed(life) || undefined,
    isDeleted: life.phase === "deleted" || undefined,
  };
  return JSON.stringify(stored);
}

/** Whether writing `encoded` over `stored` would change nothing. Earlier releases order the fields differently. */
export function isUnchanged(stored: string | null, encoded: string): boolean {
  if (stored?.length !== encoded.length) return false;
  return stored === encoded || encodeState(decodeState(stored)) === encoded;
}

function parse(text: string): StoredState {
  let state: StoredState | null;
  try {
    state = JSON.parse(text);
  } catch (thrown) {
    throw adminError("admin/state", `it is damaged (${describe(thrown)}); restore or delete it`, thrown);
  }
  if (state && state.version > 1)
    throw adminError("admin/state", `version ${state.version} needs a newer release of Remuda`);
  if (state?.version !== 1 || !Array.isArray(state.members))
    throw adminError("admin/state", "it has no member list; restore or delete it");
  return state;
}
