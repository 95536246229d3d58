/**
 * A stream's place in its tenant, as one value with named transitions. It is part of the stored format.
 *
 * ```text
 * awaiting ──▶ active ◀──▶ copying ──▶ moved or recovered
 * any phase ──▶ closed ──▶ deleted
 * ```
 */
import type { MigrationResult, Places } from "./state.js";

/** The progress of a migration or recovery of this stream. */
export interface Migration {
  target: string;
  /** The URL of the target. A recovery stores none. */
  node?: string;
  step: "copy" | "redirect" | "close" | "done";
  result?: MigrationResult;
  places?: Places;
}

/** `awaited` is the stream that still has the name. A later phase has it only if the tenant never arrived. */
type Open =
  | { phase: "active" }
  /** It admits nobody before a migration or recovery has replaced `awaited`. */
  | { phase: "awaiting"; awaited: string }
  /** It admits nobody, but still has the tenant's decisions. */
  | { phase: "copying"; migration: Migration; awaited: string | undefined }
  /** The migration's target has the tenant's data. */
  | { phase: "moved"; migration: Migration; awaited: string | undefined }
  /** Its handles act on `successor`. `migration` is undefined if this state has seen no copy. */
  | { phase: "recovered"; successor: string; migration: Migration | undefined; awaited: string | undefined };

/** A closed stream keeps its phase in `before`, because it may still lead to the tenant's next stream. */
type Closed = { phase: "closed"; before: Open };

/** The whole tenant is deleted. `before` may name an unfinished copy that must be erased too. */
type Deleted = { phase: "deleted"; before: Open | Closed };

export type Life = Readonly<Open | Closed | Deleted>;

export const ACTIVE = { phase: "active" } as const;

export function awaitTenant(life: Life, awaited: string): Life {
  return advance(life, (open) => (open.phase === "active" ? { phase: "awaiting", awaited } : { ...open, awaited }));
}

export function stopAwaiting(life: Life): Life {
  return advance(life, (open) => {
    if (open.phase === "active" || open.phase === "awaiting") return ACTIVE;
    return { ...open, awaited: undefined };
  });
}

/** Starts a copy of the stream, or records its next step. */
export function recordCopy(life: Life, migration: Migration): Life {
  return advance(life, (open) => {
    if (open.phase === "recovered") return { ...open, migration };
    return { phase: hasMoved(migration) ? "moved" : "copying", migration, awaited: awaitedBy(open) };
  });
}

export function cancelCopy(life: Life): Life {
  return advance(life, (open) => {
    if (open.phase === "recovered") return { ...open, migration: undefined };
    const awaited = awaitedBy(open);
    return awaited ? { phase: "awaiting", awaited } : ACTIVE;
  });
}

export function replaceBy(life: Life, successor: string): Life {
  return advance(life, (open) => ({
    phase: "recovered",
    successor,
    migration: migrationOf(open),
    awaited: awaitedBy(open),
  }));
}

export function markClosed(life: Life): Life {
  const closed: Closed = { phase: "closed", before: openPhase(life) };
  return life.phase === "deleted" ? markTenantDeleted(closed) : closed;
}

/** The phase that the stream would have if the owner had not closed it. A deletion stands. */
export function withoutClosing(life: Life): Life {
  return life.phase === "closed" ? life.before : life;
}

export function markTenantDeleted(life: Life): Life {
  return life.phase === "deleted" ? life : { phase: "deleted", before: life };
}

/** Only for an owner who asks for the tenant's data in a backup. */
export function withoutDeletion(life: Life): Life {
  return life.phase === "deleted" ? life.before : life;
}

export function awaitedBy(life: Life): string | undefined {
  const open = openPhase(life);
  return open.phase === "active" ? undefined : open.awaited;
}

/** A stream that has one takes no more records. */
export function migrationOf(life: Life): Migration | undefined {
  const open = openPhase(life);
  return "migration" in open ? open.migration : undefined;
}

export function successorOf(life: Life): string | undefined {
  const open = openPhase(life);
  return open.phase === "recovered" ? open.successor : undefined;
}

export function wasClosed(life: Life): boolean {
  return (life.phase === "deleted" ? life.before : life).phase === "closed";
}

/** The stream to ask for the tenant's members and decisions. Undefined if this stream has them itself. */
export function nextStream(life: Life): string | undefined {
  switch (life.phase) {
    case "active":
    case "deleted":
      return undefined;
    case "awaiting":
    case "copying":
      return life.awaited;
    case "moved":
      return life.migration.target;
    case "recovered":
      return life.successor;
    case "closed":
      return nextStream(life.before);
  }
}

function openPhase(life: Life): Open {
  return "before" in life ? openPhase(life.before) : life;
}

/** Another process may close or delete a stream during a copy. No step of that copy undoes the decision. */
function advance(life: Life, step: (open: Open) => Open): Life {
  if (life.phase === "deleted") return markTenantDeleted(advance(life.before, step));
  return life.phase === "closed" ? markClosed(step(life.before)) : step(life);
}

/** Only a migration stores a node, or passes the step `redirect`. */
function hasMoved({ step, node }: Migration): boolean {
  return step === "redirect" ? node !== undefined : step !== "copy";
}
