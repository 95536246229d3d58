import type { Transaction } from "@tiptap/pm/state";

export const REDRAW = "redraw";

/** Whether a transaction only shows what is already stored: a teammate's edit, an undo or a redo. */
export const isRedraw = (transaction: Transaction): boolean => transaction.getMeta(REDRAW) === true;

export const UNDO = "undo";

/** Whether a redraw shows the member's own undo or redo. */
export const isUndo = (transaction: Transaction): boolean => transaction.getMeta(UNDO) === true;
