/** Reports how far a copy has come, and what it waits for. */
import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Abortable } from "../../common/abort.js";
import { RemudaError } from "../../common/error.js";
import type { Failure } from "../../common/failure.js";

/** Options of a migration or a recovery. */
export interface CopyOptions extends Abortable {
  /** Called as records and files are copied, and at once when the copy has to wait. */
  onProgress?(progress: CopyProgress): void;
}

/** How far a migration or a recovery has come. */
export interface CopyProgress {
  /** Records are copied and then read back. Documents and files follow. A dry run has only `verify`. */
  step: "copy" | "verify" | "documents" | "files";
  /** The records, documents or files of this step so far. */
  count: number;
  /** Their size. Documents are not counted. */
  bytes: number;
  /** The failure that the copy is waiting out, or null. */
  obstacle: string | null;
}

export class Progress {
  #state: CopyProgress = { step: "copy", count: 0, bytes: 0, obstacle: null };

  constructor(private readonly listener?: (progress: CopyProgress) => void) {}

  add(step: CopyProgress["step"], count: number, bytes: number): void {
    const before = step === this.#state.step ? this.#state : { count: 0, bytes: 0 };
    this.#state = { step, count: before.count + count, bytes: before.bytes + bytes, obstacle: null };
    if (count > 0) this.listener?.(this.#state);
  }

  wait({ code, meaning }: Failure): void {
    this.listener?.({ ...this.#state, obstacle: `${code}: ${meaning}` });
  }

  /** Reports the client's failures. Rejects when its stream is full, because waiting would not end. */
  watch(remuda: Remuda): Promise<never> {
    return new Promise((_, reject) =>
      remuda.addEventListener("failure", ({ detail: { failure } }) => {
        if (failure.code === "provider/backpressure") reject(RemudaError.fromFailure(failure));
        else this.wait(failure);
      }),
    );
  }
}
