/** The shrunk histories of faults that are fixed. */
import type { Failure } from "./known-failures.js";

export const REGRESSIONS: Failure[] = [];
