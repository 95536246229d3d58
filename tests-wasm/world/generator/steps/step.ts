import type { Item } from "../model.js";
import type { Stage } from "../stage.js";
import type { Visit } from "../visit.js";

export interface StepKind {
  /** The possible values of each argument. Kinds that share a list also share the subset that a seed enables. */
  args: (readonly string[])[];
  /** The step exists only on streams of this class. */
  streamClass?: "fast" | "standard";
  /** Every seed enables it. */
  isEveryday?: boolean;
  /** It is ordinary trouble, which a third of the seeds enable. */
  isCommon?: boolean;
  /** It can take more processor time than a whole history, so few seeds have it. */
  isRare?: boolean;
  /** Only a habit adds it to a history. */
  isHabit?: boolean;
  /** It is an honest call. Any seed may also make it after the faults, when it must succeed at once. */
  isProbe?: boolean;
  /** It applies only after the faults, so it overlaps no other step. */
  needsCalm?: boolean;
  /** Kinds that give this one something to act on. Each often comes just before it, in this order. */
  needs?: string[];
  /** Little can happen after it, so it comes late in a history. */
  isFinal?: boolean;
  /** The next step waits for this one to end. */
  blocks?: boolean;
  /** Returns false if the step cannot apply now. Otherwise the step lasts until the result settles. */
  run(stage: Stage, ...args: string[]): false | Promise<unknown>;
}

/** Joins tables of steps. It refuses a duplicate name, which would change the meaning of saved histories. */
export function joinSteps(...tables: Record<string, StepKind>[]): Record<string, StepKind> {
  const joined: Record<string, StepKind> = {};
  for (const [name, kind] of tables.flatMap(Object.entries)) {
    if (name in joined) throw new Error(`Two kinds of step are named "${name}". Rename the new one.`);
    joined[name] = kind;
  }
  return joined;
}

export const TABS = ["a1", "a2", "b1", "b2"];
export const DEVICES = ["a", "b"];
export const TENANTS = ["acme", "acme", "acme", "globex"];
export const DURATIONS = ["300", "3000", "12000", "45000"];
export const VIA = ["server1", "server2", "command"];
/** Places in a list, from its start to its end. They also seed a lie. */
export const CHOICES = ["1", "2", "3", "4", "5", "6", "7", "8"];

export const chosen = <T>(all: T[], choice: string): T | undefined =>
  all[Math.floor((all.length * (Number(choice) - 1)) / CHOICES.length)];

export type Action = (stage: Stage, visit: Visit, ...args: string[]) => Promise<unknown>;

/** A user's call in a tab. The user opens the tab first if necessary. `name` stands for the call in reports. */
export const inTab =
  (name: string, action: Action): StepKind["run"] =>
  async (stage, tab, ...args) => {
    const visit = await stage.use(tab);
    if (!visit?.isUnmounted) await visit?.attempt(name, () => action(stage, visit, ...args));
  };

/** A step that applies only to an open tab. */
export const ifOpen =
  (action: Action): StepKind["run"] =>
  (stage, tab, ...args) =>
    (stage.tabs.get(tab)?.isOpen ?? false) && action(stage, stage.tabs.get(tab), ...args);

export function make({ model, features }: Stage, visit: Visit, kind: Item["kind"]): Item {
  // A token that stays the same names its user. Any other page may belong to the device's last user until it has connected.
  const isNamed = (features.has("tokens") && !features.has("rotating")) || (visit.hasConnected && visit.isConfirmed);
  return Object.assign(model.add(kind, visit), { page: visit, isHeld: !isNamed });
}
