/** A history as data: how a seed generates one, and how a failing one shrinks. */
import { Random } from "../support/random.js";
import { OPTION_FEATURES, type OptionFeature } from "./options.js";
import { ACTORS, STEPS } from "./steps/index.js";
import { THEMES } from "./themes.js";

/**
 * `setup` lists the features of the streams and pages. A step is `KIND ARGUMENT… +MS`, and the next one starts MS later,
 * whether or not this one has ended. After the step `calm`, each one ends before the next. Any list of steps is valid, because a step that cannot apply does nothing.
 */
export interface History {
  seed: number;
  setup: string;
  steps: string[];
}

/** The chance of each feature. Without `tokens` and `asks`, a page passes no option. */
const FEATURES = {
  encrypted: 0.6,
  authors: 0.55,
  /** The application's code keeps records for ever. */
  kept: 0.3,
  /** It keeps them for six hours, unless it has `kept`. */
  short: 0.5,
  /** The first tenant is older than its retention. */
  old: 0.4,
  tokens: 0.25,
  /** A page with a cookie passes `onDisputed`. */
  asks: 0.15,
  /** Cookies and tokens differ at each use, and the token function fails offline. */
  rotating: 0.4,
  /** Bob's grant names single lanes and documents. */
  assigned: 0.2,
  /** The device `a` has a slow link. */
  slow: 0.4,
  /** A device that is offline has only the modules that it has imported before. */
  lean: 0.4,
  /** The provider refuses some reads of `a` and `b`, until shortly after the other faults have ended. */
  flaky: 0.35,
  /** A proxy answers 404 to the first reads of each kind that `a` or `b` makes of a stream, for as long as `flaky` lasts. */
  cold: 0.3,
  /** A proxy refuses the WebSockets of `b`. */
  polling: 0.15,
  /** A page whose stream has moved may wait for its user to reload it. */
  patient: 0.6,
  /** Pages queue their files on the device. */
  queues: 0.3,
  /** Each page opens more documents. */
  wiki: 0.25,
};

/** The chance of each habit of the application. Each has its own sequence, so a new one leaves the steps of every seed as they are. */
const HABITS = {
  /** Its code leaves out each option of a new stream that has its default value. The seed then has all of `DEFAULTS`. */
  defaults: 0.7,
  /** Its listeners throw. */
  throwing: 0.3,
  /** It changes the role of a user who has a page open only in `authorize`, and revokes nothing. */
  passive: 0.5,
  /** Its users send more messages at once than the first page of a reader has. */
  chatty: 0.2,
  /** Its owner erases messages, between any two steps. */
  erasing: 0.35,
  /** Its provider commits a lone record at once, as by default. Otherwise each batch waits, so a crash voids more records. */
  prompt: 0.5,
};
const DEFAULTS = ["encrypted", "authors", "kept"];
/** The share of the seeds that enable an option of `options.ts`. */
const OPTION_SHARE = 0.5;

/**
 * With `typed`, the first tenant starts with so many batches of another lane that a chat skips them.
 * With `claims`, the chat has the separate position of `prove: false`.
 */
const AGES = [["typed"], ["typed", "claims"]] as const;
const AGED_SHARE = 0.25;
/** The share of the seeds that have one of the rare steps. */
const RARE_SHARE = 0.06;

export type Feature =
  "fast" | "standard" | keyof typeof FEATURES | keyof typeof HABITS | OptionFeature | (typeof AGES)[number][number];

/** The step at which the faults end. A history without it has it after its last step. */
export const CALM = "calm";

export function parseStep(step: string): { kind: string; args: string[]; gapMs: number } {
  const [kind, ...args] = step.split(" ");
  return { kind, gapMs: Number(args.pop()), args };
}

/** Steps meet within a round trip, within an operation, after it, or after a timeout. */
const GAPS_MS: [number, number][] = [
  [0, 5],
  [5, 80],
  [80, 600],
  [600, 2_000],
  [600, 2_000],
  [2_000, 8_000],
];

/**
 * Each seed enables a few kinds of step and a few values of each argument, so that rare pairs meet often.
 * Most steps stay on the device of the step before, because faults on different devices seldom interact.
 */
export function generate(seed: number): History {
  const random = new Random(`history ${seed}`);
  const several = <T>(min: number, max: number, all: readonly T[]): T[] =>
    Array.from({ length: random.between(min, max) }, () => random.pick(all));
  const theme = random.chance(0.5) ? random.pick(Object.values(THEMES)) : undefined;
  const isFavoured = (value: string): boolean => Boolean(theme?.favours.includes(value)) && random.chance(0.8);
  const streamClass = isFavoured("fast") ? "fast" : random.pick<Feature>(["fast", "fast", "standard"]);
  const features = Object.keys(FEATURES)
    .filter((it) => !theme?.avoids?.includes(it) && (it !== "wiki" || streamClass === "fast"))
    .filter((it) => isFavoured(it) || random.chance(FEATURES[it]));
  const age = new Random(`age ${seed}`);
  if (streamClass === "fast" && age.chance(AGED_SHARE)) features.push(...age.pick(AGES));
  const isChosen = (name: string): boolean => new Random(`${name} ${seed}`).chance(HABITS[name] ?? OPTION_SHARE);
  const isAvoided = (name: string): boolean =>
    name === "defaults" && DEFAULTS.some((it) => theme?.avoids?.includes(it));
  const habits = [...Object.keys(HABITS), ...OPTION_FEATURES].filter((it) => isChosen(it) && !isAvoided(it));
  if (habits.includes("defaults")) features.push(...DEFAULTS.filter((it) => !features.includes(it)));
  const possible = Object.keys(STEPS).filter(
    (kind) => !STEPS[kind].isHabit && (STEPS[kind].streamClass ?? streamClass) === streamClass,
  );
  const everyday = possible.filter((kind) => STEPS[kind].isEveryday);
  // With few kinds, each happens several times and in every order.
  const enabled = several(1, theme ? 1 : random.pick([2, 6, 12]), ACTORS)
    .flatMap((actor) =>
      several(
        1,
        3,
        possible.filter((kind) => kind in actor && !everyday.includes(kind) && !STEPS[kind].needsCalm),
      ),
    )
    .filter(Boolean);
  enabled.push(...possible.filter((kind) => STEPS[kind].isCommon && random.chance(1 / 3)));
  enabled.push(...(theme?.kinds.filter((kind) => possible.includes(kind)) ?? []));

  const values = new Map<readonly string[], string[]>();
  let device = "a";
  const draw = (domain: readonly string[]): string => {
    const favoured = [...new Set(domain)].filter(isFavoured);
    if (favoured.length > 0) return random.pick(favoured);
    const onDevice = domain.filter((value) => value.replace(/\d$/, "") === device);
    if (onDevice.length > 0 && (!domain.includes("owner") || random.chance(0.75))) return random.pick(onDevice);
    if (!values.has(domain)) values.set(domain, several(1, 3, domain));
    return random.pick(values.get(domain));
  };
  const stepOf = (kind: string, gapMs = random.between(...random.pick(GAPS_MS))): string =>
    [kind, ...STEPS[kind].args.map(draw), `+${gapMs}`].join(" ");
  // In a long history of one subject, later steps undo or excuse the damage of earlier ones.
  const length = theme ? random.between(10, 24) : random.between(24, 44);
  const [warmUp, steps] = [random.between(theme ? 4 : 2, 8), [] as string[]];
  while (steps.length < length) {
    const at = steps.length;
    if (random.chance(at < warmUp ? 0.5 : 0.15)) device = device === "a" ? "b" : "a";
    const usable = enabled.filter((kind) => !STEPS[kind].isFinal || at > 0.6 * length);
    const kind = random.pick(at < warmUp || usable.length === 0 || random.chance(0.5) ? everyday : usable);
    for (const need of STEPS[kind].needs ?? [])
      if (possible.includes(need) && random.chance(theme ? 0.8 : 0.6)) steps.push(stepOf(need));
    steps.push(stepOf(kind));
  }
  const probes = several(
    theme ? 2 : 7,
    theme ? 5 : 12,
    possible.filter((kind) => STEPS[kind].isProbe),
  ).map((kind) => {
    if (random.chance(0.3)) device = device === "a" ? "b" : "a";
    return stepOf(kind, 200);
  });
  const rare = new Random(`rare ${seed}`);
  if (rare.chance(RARE_SHARE)) probes.push(stepOf(rare.pick(possible.filter((kind) => STEPS[kind].isRare)), 200));
  const last = random.pick(possible.filter((kind) => STEPS[kind].isFinal));
  if (random.chance(0.35)) probes.push(stepOf(last, 200));
  // A later edit or reload repairs a lost edit, so the crash also comes as the last fault.
  if (enabled.includes("pasteAndCrash")) steps.push(stepOf("pasteAndCrash", 3_000));
  const erasing = new Random(`erasures ${seed}`);
  for (let left = habits.includes("erasing") ? erasing.between(1, 4) : 0; left > 0; left--) {
    const args = STEPS.eraseMessage.args.map((domain) => erasing.pick(domain));
    const step = ["eraseMessage", ...args, "+0"].join(" ");
    steps.splice(erasing.between(warmUp, steps.length), 0, step);
  }
  return { seed, setup: [streamClass, ...features, ...habits].join(" "), steps: [...steps, `${CALM} +0`, ...probes] };
}

/** Removes kinds of step, then steps, then features, for as long as the history still fails. */
export async function shrink(failing: History, fails: (history: History) => Promise<boolean>): Promise<History> {
  let best = failing;
  const attempt = async (change: Partial<History>): Promise<boolean> => {
    const candidate = { ...best, ...change };
    const isKept = await fails(candidate);
    if (isKept) best = candidate;
    return isKept;
  };
  for (const kind of new Set(best.steps.map((step) => parseStep(step).kind)))
    await attempt({ steps: best.steps.filter((step) => parseStep(step).kind !== kind) });
  for (let size = Math.ceil(best.steps.length / 3); size > 0; size >>= 1) {
    for (let end = best.steps.length; end > 0; end -= size)
      await attempt({ steps: best.steps.toSpliced(Math.max(0, end - size), Math.min(size, end)) });
  }
  // The step before may need the time that a step took.
  for (let at = best.steps.length - 1; at > 0; at--) {
    const [{ kind, args, gapMs }, next] = [parseStep(best.steps[at - 1]), parseStep(best.steps[at])];
    await attempt({ steps: best.steps.toSpliced(at - 1, 2, [kind, ...args, `+${gapMs + next.gapMs}`].join(" ")) });
  }
  const without = (features: string[]): string =>
    best.setup
      .split(" ")
      .filter((it) => !features.includes(it))
      .join(" ");
  if (without(OPTION_FEATURES) !== best.setup) await attempt({ setup: without(OPTION_FEATURES) });
  for (const feature of best.setup.split(" ").slice(1)) await attempt({ setup: without([feature]) });
  return best;
}
