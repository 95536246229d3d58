import type { History } from "../history.js";

export interface Regression extends History {
  title: string;
  /** The violation that the history showed before the fix. */
  symptom: string;
}
