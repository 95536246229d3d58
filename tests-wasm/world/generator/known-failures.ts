/**
 * Faults that the generator finds and that are not fixed yet. Each has its shrunk history, which must go on failing.
 * In other histories a fault explains a violation if `shows` matches the symptom and each of `after` matches an earlier step.
 */
import type { History } from "./history.js";
import type { Violation } from "./model.js";

export interface Failure extends History {
  title: string;
  symptom: string;
}

interface KnownFailure extends Failure {
  /** The symptoms that the fault can cause. The default is `symptom` alone. */
  shows?: RegExp;
  after: RegExp[];
}

export const KNOWN_FAILURES: KnownFailure[] = [];

export function isKnown({ symptom, after: steps }: Violation): boolean {
  return KNOWN_FAILURES.some(
    (failure) =>
      (failure.symptom === symptom || failure.shows?.test(symptom)) &&
      failure.after.every((pattern) => steps.some((step) => pattern.test(step))),
  );
}
