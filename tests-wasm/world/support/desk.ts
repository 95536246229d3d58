/** A tenant with default options, and the lists and inboxes of its members. */
import type { Remuda } from "remuda";
import { startTeam } from "./team.js";
import { expect } from "./test.js";
import type { World } from "./world.js";

export const CLASSES = ["fast", "standard"] as const;

export async function startDesk(world: World, kind: (typeof CLASSES)[number] = "fast", config = {}) {
  const team = await startTeam(world, { class: kind, encrypted: true, authors: true, ...config });
  /** Each visit is a new page on the user's one device. */
  const browser = (user: string) => {
    const device = team.device(user);
    let tab = device.open();
    const visit = async (): Promise<Remuda> => {
      tab = await tab.reload();
      return tab.imports.remuda.connect("/access");
    };
    const inbox = (remuda: Remuda, lanes: string[]) => tab.imports.inbox.inbox(remuda, lanes);
    return { device, visit, inbox };
  };
  const recover = async (): Promise<void> => {
    team.admin = (await team.server.imports.admin.recoverStream({ ...team.owner, confirm: () => true })).stream;
  };
  return { team, browser, recover };
}

/** Appends each value in a batch of its own, and resolves to their positions. */
export async function say(remuda: Remuda, lane: string, ...values: unknown[]): Promise<string[]> {
  const chat = await remuda.messages(lane);
  const positions: string[] = [];
  for (const value of values) {
    const { position } = await (await chat.append(value)).durable;
    positions.push(position);
  }
  return positions;
}

/** An entry as one text, such as `hello (edited) 👍ada,ben [unsent]`. */
export function describeEntry({ data, editedAt, reactions, state }): string {
  const marks = reactions.map(({ reaction, users }) => `${reaction}${users}`);
  return [data, editedAt && "(edited)", ...marks, state !== "confirmed" && `[${state}]`]
    .filter((part) => part || part === 0)
    .join(" ");
}

export async function openList(world: World, remuda: Remuda, lane: string, options: object = { from: { last: 50 } }) {
  const chat = await remuda.messages(lane, options);
  const lists = chat.list();
  const view = {
    chat,
    lists,
    entries: [],
    /** Every list so far. */
    seen: [] as string[][],
    shows: (wanted: unknown[]) => world.eventually(() => expect(view.seen.at(-1)).toEqual(wanted.map(String))),
    caughtUp: () => world.eventually(() => expect(lists.caughtUp).toBe(true)),
    ended: undefined as Promise<string | undefined>,
  };
  const follow = async () => {
    for await (const list of lists) {
      view.entries = list;
      view.seen.push(list.map(describeEntry));
    }
  };
  view.ended = follow().then(
    () => undefined,
    ({ code }) => code,
  );
  return view;
}

export const numbers = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

export const companionOf = (lane: string): string => `${lane.slice(0, 48)}72656d7564612f63`;

/** Changes of the message at a position. Each resolves once it is durable. */
export async function changeOf(remuda: Remuda, lane: string, position: string) {
  const chat = await remuda.messages(lane);
  const message = await chat.get(position);
  return {
    edit: async (data: unknown) => (await chat.edit(message, data)).durable,
    react: async (reaction: string, options = {}) => (await chat.react(message, reaction, options)).durable,
  };
}
