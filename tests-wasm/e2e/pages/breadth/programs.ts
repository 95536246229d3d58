/** The programs that run on both platforms. Each starts with an environment, and returns its actions. */
import type { Environment } from "./settings.js";

export const PROGRAMS = {
  chat: () => import("./chats.js"),
  documents: () => import("./documents.js"),
  feeds: () => import("./feeds.js"),
  files: () => import("./files.js"),
  mls: () => import("./mls.js"),
  presence: () => import("./presence.js"),
  topics: () => import("./topics.js"),
};

type Actions = Record<string, (...parameters: unknown[]) => unknown>;
type Programs = Record<string, () => Promise<{ start(environment: Environment): Promise<object> }>>;

/** Runs the action of that name. The first call names the program to start. */
export type Dispatch = (name: string, parameters: unknown[]) => Promise<unknown>;

export function dispatcher(programs: Programs, environment: Environment): Dispatch {
  let actions: Actions | undefined;
  return async (name, parameters) => {
    const action = actions?.[name];
    if (action) return action(...parameters);
    const load = programs[name];
    if (!load) throw new Error(`There is no action or program "${name}".`);
    actions = (await (await load()).start(environment)) as Actions;
    return undefined;
  };
}
