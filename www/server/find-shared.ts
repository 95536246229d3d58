/** Finds the shared pages and files of a private space. `shared-pages.mjs` has the rule. */
import type { SpaceClient } from "../wiki/sharing/space-client.js";
import type { Spaces } from "./copies.js";
import type { Item } from "./delete-content.js";
import { filesUnusedBy } from "./erase.js";

/** The roster's facts about one member and one space. */
export interface Privacy {
  space: string;
  /** The spaces in which only this member has ever had a seat, deleted ones included. */
  ownSpaces: ReadonlySet<string>;
  /** The lanes of the shared pages that the server has moved into `space`. Releases through 0.8.0 did not record them. */
  sharedArrivals: string[];
}

/** The lanes of the space's shared pages, archived ones included. A page whose origin is unknown counts as shared. */
export async function findSharedPages(client: SpaceClient, spaces: Spaces, privacy: Privacy): Promise<Set<string>> {
  const { catalog } = client;
  // After a restore, the tree can lack a page that has arrived, and the roster can lack its departure.
  const arrivals = privacy.sharedArrivals.filter((lane) => !catalog.copied(lane)?.forwarding);
  if (!privacy.ownSpaces.has(privacy.space)) return new Set([...arrivals, ...catalog.all.map(({ lane }) => lane)]);

  const moved = catalog.all.filter(({ formerLanes }) => formerLanes.length > 0);
  const ownLanes = moved.length > 0 ? await findOwnLanes(spaces, privacy) : new Set<string>();
  const shared = moved.filter(({ formerLanes }) => formerLanes.some((lane) => !ownLanes.has(lane)));
  return new Set([...arrivals, ...shared.map(({ lane }) => lane)]);
}

/** The lanes that the member's own spaces list, and no other space does. */
async function findOwnLanes(spaces: Spaces, { ownSpaces }: Privacy): Promise<Set<string>> {
  const lists = spaces.deletedSpaces.map(({ id, forwardings }) => ({ id, lanes: Object.keys(forwardings ?? {}) }));
  for (const id of spaces.ids) {
    const { catalog } = await spaces.open(id);
    lists.push({ id, lanes: catalog.entries.map(({ lane }) => lane) });
  }
  const own = lists.flatMap(({ id, lanes }) => (ownSpaces.has(id) ? lanes : []));
  const others = new Set(lists.flatMap(({ id, lanes }) => (ownSpaces.has(id) ? [] : lanes)));
  return new Set(own.filter((lane) => !others.has(lane)));
}

/** Whether `items` has a shared page, or a file in the text or history of one. */
export async function includesShared(client: SpaceClient, shared: Set<string>, items: Item[]): Promise<boolean> {
  if (items.some((item) => "page" in item && shared.has(item.page))) return true;
  const files = new Set(items.flatMap((item) => ("file" in item ? item.file : [])));
  const pages = client.catalog.all.filter(({ lane }) => shared.has(lane));
  const unused = await filesUnusedBy(client, pages, [...files]);
  return unused.length < files.size;
}
