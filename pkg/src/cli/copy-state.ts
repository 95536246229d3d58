/// <reference types="node" />
/** `remuda stream copy-state`: copies a state folder into another store. */
import { mapParallel, STATE_WRITES } from "../admin/base/each.js";
import { folderKeys, folderStore } from "../admin/state/folder-store.js";
import { stateStore } from "../platform/node/state.js";

/** Returns the number of entries. It replaces none, so it can run again and cannot undo a later removal. */
export async function copyState(folder: string, to: string): Promise<number> {
  const [source, target, keys] = [folderStore(folder), stateStore(to), await folderKeys(folder)];
  if (keys.length === 0)
    throw new Error(`${folder} holds no state. Name the folder that your servers use as \`state\`.`);
  await mapParallel(keys, STATE_WRITES, async (key) => {
    const value = (await source.get(key)) as string;
    if (!(await target.compareAndSet(key, null, value)) && (await target.get(key)) !== value)
      throw new Error(`--state already has another value for ${key}. It may be newer, so it was not replaced.`);
  });
  return keys.length;
}
