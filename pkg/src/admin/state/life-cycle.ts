/**
 * A stream's place in its tenant, as one value.
 *
 * ```text
 * awaiting ──▶ active ◀──▶ copying ──▶ recovered or moved
 *                 └──▶ closed ──▶ deleted
 * ```
 * The state stores it as separate fields, because servers of earlier releases may share that state.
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

export interface StoredLife {
  /** The stream that has the name. This one admits nobody before a migration or recovery has replaced that one. */
  awaits?: string;
  migration?: Migration;
  /** The stream that a recovery has put in this one's place. */
  successor?: string;
  /** The owner has closed the stream. */
  isClosed?: true;
  /** The owner has deleted the tenant, with every earlier stream. */
  isDeleted?: true;
}

/** `next` is the stream to ask for the tenant's members and decisions. */
export type Life =
  | { phase: "active" | "copying" | "closed" | "deleted" }
  | { phase: "awaiting"; next: string }
  /** `awaited` is set if the stream was replaced before its tenant had arrived. */
  | { phase: "recovered"; next: string; awaited: string | undefined }
  | { phase: "moved"; next: string; node: string | undefined; isDone: boolean };

export function lifeOf({ awaits, migration, successor, isClosed, isDeleted }: StoredLife): Life {
  if (isDeleted) return { phase: "deleted" };
  if (successor) return { phase: "recovered", next: successor, awaited: awaits };
  if (migration && hasMoved(migration))
    return { phase: "moved", next: migration.target, node: migration.node, isDone: migration.step === "done" };
  if (awaits) return { phase: "awaiting", next: awaits };
  if (isClosed) return { phase: "closed" };
  return { phase: migration ? "copying" : "active" };
}

/** Undefined if this stream has the tenant's members and decisions itself. */
export function nextStream(stored: StoredLife): string | undefined {
  const life = lifeOf(stored);
  return "next" in life ? life.next : undefined;
}

/** Only a migration stores a node, or passes the step `redirect`. */
function hasMoved({ step, node }: Migration): boolean {
  return step === "redirect" ? node !== undefined : step !== "copy";
}
