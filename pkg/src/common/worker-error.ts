/**
 * `RemudaError` without the messages of its `client/` codes. Code that runs in the client's worker uses this class, so a page downloads
 * the messages once. The worker sends a code, and the page adds its remedy and message.
 */

import type { CommonError, ErrorData } from "./common-error.js";
import { BaseError, describe } from "./common-error.js";
import type { ClientCode } from "./error.js";
import type { Remedy } from "./failure.js";

/** Remedies and messages by code. `error.ts` adds its own in every bundle that has it. */
export const MESSAGES: Record<string, readonly [Remedy, string]> = {};

const REMEDIES: readonly string[] = ["halt", "retry", "re-enter-at-boundary", "split-scope", "fix-request", "surface"];

export class WorkerError extends BaseError {
  constructor(data: ErrorData, options?: ErrorOptions) {
    const [remedy, meaning] = (!data.meaning && MESSAGES[data.code]) || [data.remedy, data.meaning];
    super({ ...data, remedy, meaning }, options);
  }

  /** An error of this package itself. */
  static client(code: ClientCode, details?: string, cause?: unknown): CommonError {
    const data: ErrorData = { code, remedy: "surface", meaning: "", ...(details && { details }) };
    return new WorkerError(data, cause === undefined ? undefined : { cause });
  }

  /** Converts any thrown value to an error with a code. A value that has a code keeps it. */
  static override from(thrown: unknown): CommonError {
    const { code, remedy, meaning, rule, evidence } = (thrown ?? {}) as Record<string, unknown>;
    if (BaseError.is(thrown) || typeof code !== "string") return BaseError.from(thrown);
    const data: ErrorData = {
      code,
      remedy: asRemedy(remedy),
      meaning: typeof meaning === "string" ? meaning : describe(thrown),
    };
    if (ArrayBuffer.isView(evidence)) data.evidence = evidence as Uint8Array<ArrayBuffer>;
    return new WorkerError(typeof rule === "string" ? { ...data, rule } : data, { cause: thrown });
  }
}

/** Converts any thrown value to a structured clone. The constructor makes an error of it again. */
export function errorData(thrown: unknown): ErrorData {
  const { code, remedy, meaning, rule, details, evidence } = WorkerError.from(thrown);
  return {
    code,
    remedy,
    meaning,
    ...(rule !== undefined && { rule }),
    ...(details !== undefined && { details }),
    ...(evidence && { evidence }),
  };
}

export function asRemedy(remedy: unknown): Remedy {
  return typeof remedy === "string" && REMEDIES.includes(remedy) ? (remedy as Remedy) : "surface";
}
