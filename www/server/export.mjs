/** `--export`: saves one zip for each space. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { openStream } from "remuda/admin";
import { loadBundle } from "./sharing.mjs";
import { HOME, streamNameOf } from "./spaces.mjs";

/**
 * @import { OwnerOptions } from "remuda/admin"
 * @import { Space } from "./roster.mjs"
 * @import { State } from "./state.mjs"
 */

/**
 * Private spaces go into a folder beside `file`, because everybody may get the zip of all members.
 * @type {(file: string, owner: OwnerOptions & { state: State }, title: string, spaces: Space[]) => Promise<void>}
 */
export async function exportTo(file, owner, title, spaces) {
  const { backUp } = await loadBundle();
  // The server may be running, and only one process may write its folder.
  const changes = new Map();
  /** @type {State} */
  const state = {
    get: (key) => changes.get(key) ?? owner.state.get(key),
    set: (key, value) => changes.set(key, value),
  };
  /** @type {(space: string, name: string, path: string) => Promise<void>} */
  const save = async (space, name, path) => {
    const stream = await openStream({ ...owner, state, name: streamNameOf(space) });
    const { pages, waiting } = await backUp(stream, name, path);
    for (const label of waiting) console.error(`Not in the zip, because its author has not uploaded it yet: ${label}`);
    console.log(`Saved ${path}. Pages: ${pages}.`);
  };
  /** @type {Error[]} */
  const errors = [];
  await save(HOME, title, file).catch((error) => errors.push(error));
  const folder = `${file.replace(/\.zip$/i, "")}.spaces`;
  // A space without a key has no stream yet.
  for (const { id, name } of spaces.filter(({ key }) => key)) {
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const path = join(folder, `${name.replace(/[^\p{L}\p{M}\p{N}]+/gu, "-")}-${id.slice(0, 8)}.zip`);
    await save(id, name, path).catch((cause) => errors.push(new Error(`${path}: ${cause.message}`, { cause })));
  }
  for (const { message } of errors.slice(1)) console.error(message);
  if (errors.length > 0) throw errors[0];
}
