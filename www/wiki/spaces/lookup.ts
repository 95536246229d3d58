/** Decides which page an address shows, or why it shows none. */
import { parseAddress, spaceInAddress } from "../route.js";
import { HOME } from "../service.js";
import type { Workspace } from "../workspace.js";
import type { Located, OpenSpaces } from "./open-spaces.js";

export type Lookup =
  | ({ kind: "page" } & Located)
  | { kind: "empty"; workspace: Workspace }
  | { kind: "absent"; heading: string; reason: string };

const absent = (heading: string, reason: string): Lookup => ({ kind: "absent", heading, reason });

const LOADING = absent("Loading…", "This page will open as soon as it reaches this device.");
const MOVED = absent("This page has moved", "It is now in a private space. It opens here if you are a member there.");
const NO_SPACE = absent("Space not found", "You are not a member of this space. Ask one of its owners to add you.");
const NO_PAGE = absent(
  "Page not found",
  "Check the link. The page may be in a private space. If it was created offline, it opens here when its author reconnects.",
);

export function lookUp(spaces: OpenSpaces, hash: string): Lookup {
  const wanted = parseAddress(hash);
  return wanted ? lookUpPage(spaces, wanted.prefix) : lookUpSpace(spaces, spaceInAddress(hash) ?? HOME);
}

function lookUpPage(spaces: OpenSpaces, prefix: string): Lookup {
  const found = spaces.find(prefix);
  const departed = spaces.findDeparted(prefix);
  // Edits that cannot follow the page stay readable in its old copy.
  const isStranded = departed?.workspace.hasUnsent(departed.page.lane) && !found?.workspace.space.mayWrite;
  const shown = isStranded ? departed : found;
  if (shown) return { kind: "page", ...shown };
  if (departed?.page.isDeleted) return deleted(departed);
  if (departed && spaces.isListed) return MOVED;
  return spaces.isSynced ? NO_PAGE : LOADING;
}

function deleted({ workspace, page }: Located): Lookup {
  const deleter = workspace.membership.directory.nameOfDeleter(workspace.catalog.deletedBy(page.lane));
  return absent("This page was deleted", `${deleter} has deleted it for good.`);
}

function lookUpSpace(spaces: OpenSpaces, id: string): Lookup {
  const workspace = spaces.get(id)?.workspace;
  const page = workspace?.catalog.first;
  const failure = spaces.failures.get(id);
  if (page) return { kind: "page", workspace, page };
  if (workspace?.tree.synced) return { kind: "empty", workspace };
  if (failure) return absent("This space cannot be opened", failure);
  return spaces.isSynced ? NO_SPACE : LOADING;
}
