/** A leader whose processor cannot handle an envelope gives way to a tab whose processor can, as after a deploy. */
import type { Topics } from "../../generated/streaming/remuda_streaming.js";
import type { Service, ServiceContext } from "../runtime/service.js";
import type { Envelope, TopicProcessor } from "./processor.js";
import type { CatchUpSnapshot, Topic } from "./types.js";

const PREFIX = "process ";
/** A check that has not reached its envelope in this time is repeated later. */
const CHECK_MS = 5_000;

function obstacleOf({ topic, sequenceId }: Envelope): string {
  return `${PREFIX}${topic} ${sequenceId}`;
}

export class StuckEnvelopes {
  /** The envelopes for which this tab's processor has last thrown. */
  readonly #thrown = new Set<string>();
  /** For each obstacle that this follower has checked: whether its processor handled the envelope. */
  readonly #verdicts = new Map<string, boolean>();
  #check: { name: string; abort(): void } | undefined;

  constructor(private readonly context: ServiceContext) {}

  watch(process: TopicProcessor["process"]): TopicProcessor["process"] {
    return (envelope) => {
      const name = obstacleOf(envelope);
      try {
        const result = process(envelope);
        this.#thrown.delete(name);
        // The engine reports a result that is no object.
        this.#note(name, envelope.topic, result?.outcome === "blocked" && result.on === "unsupported");
        return result;
      } catch (thrown) {
        // The engine tries again, so one error does not show that this tab is stuck.
        if (this.#thrown.has(name)) this.#note(name, envelope.topic, true);
        this.#thrown.add(name);
        throw thrown;
      }
    };
  }

  /** Adds a follower's check to the service. */
  attach(service: Service, topics: Topics): Service {
    return {
      ...service,
      alternative: async (name, detail) => {
        if (!name.startsWith(PREFIX)) return (await service.alternative?.(name, detail)) ?? null;
        if (!this.#verdicts.has(name)) await this.#sync(topics, name, detail as Topic);
        return this.#verdicts.get(name) ? {} : null;
      },
    };
  }

  #note(name: string, topic: Topic, isStuck: boolean): void {
    if (this.context.isLeader) this.context.setObstacle(name, isStuck ? { detail: topic } : null);
    if (this.#check?.name !== name) return;
    this.#verdicts.set(name, !isStuck);
    if (isStuck) this.#check.abort();
  }

  /** A sync gives the envelope to this tab's processor. */
  async #sync(topics: Topics, name: string, topic: Topic): Promise<void> {
    const followed: CatchUpSnapshot = await topics.catchUp();
    if (!followed.topics.some((it) => it.topic === topic)) return;
    const aborted = new Promise<void>((abort) => {
      this.#check = { name, abort };
    });
    const unfinished = await topics.sync([topic], CHECK_MS, aborted).finally(() => {
      this.#check?.abort();
      this.#check = undefined;
    });
    // Another sync has already passed the envelope.
    if (unfinished?.length === 0 && !this.#verdicts.has(name)) this.#verdicts.set(name, false);
  }
}
