/**
 * The documented options of each call, with a way to draw their values. A seed enables some of them, as features such as
 * `append.messageId`. Each call then passes most of those that are enabled, and its step checks their effect.
 */
import type { Random } from "../support/random.js";

/** `context` comes from the step, for a value that refers to the history. */
type Draw = (random: Random, context) => unknown;

const YEAR_MS = 365 * 86_400_000;
/** The share of the calls that pass an enabled option. */
const USED_SHARE = 0.7;

const oneOf =
  (...values: unknown[]): Draw =>
  (random) =>
    random.pick(values);
const between =
  (min: number, max: number): Draw =>
  (random) =>
    random.between(min, max);
/** At the date of an entry, or just after it. */
const nearEntry: Draw = (random, { datesMs }) => new Date(random.pick<number>(datesMs) + random.between(0, 1));

const OPTIONS = {
  append: {
    messageId: (random) => random.bytes(32).toString("hex"),
    ordered: oneOf(true, true, false),
    expiresAtMs: (_, { nowMs }) => BigInt(nowMs + YEAR_MS),
  },
  messages: {
    through: (random, { later }) => random.pick<{ position: string }>(later).position,
    parse: oneOf((value: unknown) => value),
  },
  RemudaProvider: { paint: oneOf(false), presence: oneOf(false), subdocuments: oneOf(false) },
  Packer: { maxBytes: between(20, 60), maxDelayMs: oneOf(0, 1_000) },
  putFile: { name: oneOf("plan.txt", "ü/../.png"), type: oneOf("text/plain", "text/html"), cache: oneOf(true, false) },
  getFile: { cache: oneOf(true, false) },
  close: { discard: oneOf(true, false) },
  exportEntries: {
    from: nearEntry,
    to: nearEntry,
    after: (_, { file }) => file,
    labels: oneOf({ alice: "Alice", bob: "Bob" }),
  },
  admission: { history: oneOf(false), ttlMs: between(600_000, 7_200_000), sessionId: oneOf("session") },
  createGroup: { maxAttempts: between(11, 50) },
  configure: {
    maxLanes: between(10_000, 16_000),
    maxAppendBytesPerSec: between(17 << 20, 32 << 20),
    maxDeliveredBytesPerSec: between(65 << 20, 128 << 20),
  },
} satisfies Record<string, Record<string, Draw>>;

type Call = keyof typeof OPTIONS;
export type OptionFeature = `${Call}.${string}`;

export const OPTION_FEATURES = Object.entries(OPTIONS).flatMap(([call, options]) =>
  Object.keys(options).map((name) => `${call}.${name}` as OptionFeature),
);

export class Options {
  /** Each option has its own sequence, so a history that shrinks by one keeps the values of the others. */
  readonly #randoms = new Map<string, Random>();

  constructor(random: Random, features: Set<string>) {
    for (const feature of OPTION_FEATURES) if (features.has(feature)) this.#randoms.set(feature, random.fork(feature));
  }

  /** The options for one call. */
  draw(call: Call, context: object = {}) {
    const drawn = Object.entries<Draw>(OPTIONS[call]).flatMap(([name, draw]) => {
      const random = this.#randoms.get(`${call}.${name}`);
      return random?.chance(USED_SHARE) ? [[name, draw(random, context)]] : [];
    });
    return Object.fromEntries(drawn);
  }
}
