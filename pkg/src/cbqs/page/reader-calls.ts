/** The page's answers to the worker's readers and lists. */
import type { Methods } from "../../runtime/rpc.js";
import { listsPage } from "../held.js";
import type { ListUpdate } from "../list-types.js";
import type { Remuda } from "./remuda.js";

export function readerCalls({ session, openLists }: Remuda): Methods {
  return {
    lineage: () => session.streams?.(),
    listedPages: (pages: string[]) => pages.filter((page) => listsPage(session.hold, { page, reason: "unconfirmed" })),
    updateLists: (updates: ListUpdate[]) => updates.map((update) => openLists.get(update.id)?.update(update)),
    askList: (id: number, name: "seek" | "carry", args: [never, never]) => openLists.get(id)?.[name](...args),
  };
}
