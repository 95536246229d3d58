import type { Remuda } from "../cbqs/page/remuda.js";
import { RemudaError } from "../common/error.js";
import { hasCode } from "../common/failure.js";

/** How long a failure or a probe of the provider's address explains a stall. */
const FRESH_MS = 20_000;
const PROBE_MS = 3_000;
/** These say that there is no connection, and not why. */
const VAGUE = ["transport/*", "session/*", "close/*", "verify/key-unresolved"];

/** What a document can wait for. */
export type Stage = "connect" | "load" | "sync" | "save";

const diagnoses = new WeakMap<Remuda, Diagnosis>();

/** Names the likely reason why one client makes no progress. */
export class Diagnosis {
  /** When a document of the client last made progress in each stage, by `performance.now()`. */
  readonly progressMs: Partial<Record<Stage, number>> = {};
  #failure: Dated<RemudaError> | null = null;
  #wasOpenAtFailure = false;
  /** The last vague failure that `#failure` has hidden. */
  #hidden: RemudaError | null = null;
  #probe: Dated<Promise<RemudaError | null>> | null = null;

  static of(remuda: Remuda): Diagnosis {
    const diagnosis = diagnoses.get(remuda) ?? new Diagnosis(remuda);
    diagnoses.set(remuda, diagnosis);
    return diagnosis;
  }

  private constructor(private readonly remuda: Remuda) {
    let wasOpen = remuda.status.connection === "open";
    remuda.addEventListener("status", ({ detail: { connection } }) => {
      if (connection === "open" && !wasOpen) this.#failure = this.#probe = null;
      // A failure that the connection has outlived does not explain its end.
      if (wasOpen && !fresh(this.#failure)) this.#failure = null;
      wasOpen = connection === "open";
    });
    // The connection stays open while a sign-in expires and is renewed.
    remuda.addEventListener("grant", () => {
      if (this.#failure && hasCode(this.#failure[0], ["client/access-*"])) this.#failure = null;
    });
    remuda.addEventListener("failure", ({ detail: { key, failure } }) => {
      if (!key) this.#noteFailure(RemudaError.fromFailure(failure));
    });
  }

  #noteFailure(error: RemudaError): void {
    const known = fresh(this.#failure);
    if (known && !hasCode(known, VAGUE) && hasCode(error, VAGUE)) {
      this.#hidden = error;
      return;
    }
    this.#failure = [error, performance.now()];
    this.#wasOpenAtFailure = this.remuda.status.connection === "open";
    this.#hidden = null;
  }

  /** A stale failure of the last connection gives way to a later one. A sleeping device makes no attempt that replaces it. */
  #failureOfOutage(): RemudaError | null {
    if (!this.#failure) return null;
    const isOutdated = this.#wasOpenAtFailure && !fresh(this.#failure);
    return isOutdated && this.#hidden ? this.#hidden : this.#failure[0];
  }

  noteProgress(stage: Stage): void {
    this.progressMs[stage] = performance.now();
  }

  /** Null if nothing has failed. */
  async cause(): Promise<RemudaError | null> {
    if (this.remuda.status.connection === "open") return fresh(this.#failure);
    const failure = this.#failureOfOutage();
    const { nodes, streamId } = this.remuda.session;
    if (!nodes[0] || (failure && !hasCode(failure, VAGUE))) return failure;
    if (!fresh(this.#probe)) this.#probe = [probe(nodes[0], streamId), performance.now()];
    return (await this.#probe?.[0]) ?? failure;
  }
}

type Dated<T> = [value: T, atMs: number];

function fresh<T>(dated: Dated<T> | null): T | null {
  return dated && dated[1] > performance.now() - FRESH_MS ? dated[0] : null;
}

/** A browser hides a refusal of the page's origin. A request that needs no permission shows that the address answers. */
async function probe(node: string, streamId: string): Promise<RemudaError | null> {
  const url = `${node.replace(/\/+$/, "")}/snapshots/${streamId}/heads`;
  const origin = globalThis.location?.origin;
  const post = (mode: RequestMode): Promise<Response> =>
    fetch(url, { method: "POST", mode, credentials: "omit", signal: AbortSignal.timeout(PROBE_MS) });
  const refused = {
    code: "client/origin-refused",
    remedy: "surface",
    meaning:
      "The provider refuses this page's origin. Allow it with --origin. A proxy without a provider behind it looks the same.",
    details: `${origin} at ${node}`,
  } as const;
  try {
    const response = await post("cors").catch((thrown: unknown) => {
      if (origin && thrown instanceof TypeError) return post("no-cors");
      throw thrown;
    });
    // A provider that has just started answers only the second request.
    if (response.type === "opaque")
      return await post("cors").then(
        () => null,
        () => new RemudaError(refused),
      );
    if ((await response.text()).includes("origin-denied")) return new RemudaError(refused);
    return response.status < 500 ? null : unreachable(`${node}: HTTP ${response.status}`);
  } catch (thrown) {
    return unreachable(node, thrown);
  }
}

function unreachable(details: string, cause?: unknown): RemudaError {
  const meaning = "The provider cannot be reached. Check the network, and that the provider is running.";
  return new RemudaError({ code: "transport/offline", remedy: "retry", meaning, details }, { cause });
}
