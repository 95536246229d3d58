/** The interfaces that the benchmark measures, and their floors. */
import type { Settings } from "../../pages/breadth/settings.js";

export interface Side {
  /** Unique within a scenario. */
  name: string;
  platform: "page" | "node";
  client: Settings["client"];
  /** A Node process stores in a folder. */
  isDurable?: boolean;
  isPolling?: boolean;
  lacksAuthors?: boolean;
  /** The table has a row for each. */
  floors?: Side[];
}

const PLAIN_PAGE: Side = { name: "plain page", platform: "page", client: "plain" };
const PLAIN_NODE: Side = { name: "plain Node", platform: "node", client: "plain" };
const PLAIN_SQLITE: Side = { ...PLAIN_NODE, name: "plain SQLite", isDurable: true };

export const PAGE: Side = { name: "page", platform: "page", client: "package", floors: [PLAIN_PAGE] };
export const CRATE: Side = { ...PAGE, name: "crate", client: "crate" };
export const NODE: Side = { name: "Node", platform: "node", client: "package", floors: [PLAIN_NODE] };
export const NODE_FOLDER: Side = { ...NODE, name: "Node, folder", isDurable: true, floors: [PLAIN_SQLITE] };
export const COMMAND: Side = { ...NODE, name: "command" };

/** Adds a second floor: the same interface on a stream without authors. */
export function besideNoAuthors(side: Side): Side {
  const unsigned = { ...side, name: `${side.name}, no authors`, lacksAuthors: true, floors: [] };
  return { ...side, floors: [...(side.floors ?? []), unsigned] };
}

/** Names the plain program of a scenario in which it is not the usual one. */
export function withFloor(name: string, side: Side): Side {
  return { ...side, floors: (side.floors ?? []).map((floor) => ({ ...floor, name })) };
}
