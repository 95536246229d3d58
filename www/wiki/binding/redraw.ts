import type { Transaction } from "@tiptap/pm/state";

export const REDRAW = "redraw";

/** Whether a transaction only shows what is already stored: a teammate's edit, an undo or a redo. */
export const isRedraw = (transaction: Transaction): boolean => transaction.getMeta(REDRAW) === true;
