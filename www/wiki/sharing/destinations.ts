/** The places to which a page can move. A team's server runs `movePages`. The demo has no such server, so its page does. */
import { element } from "../../shared/dom.js";
import type { Page } from "../catalog.js";
import { Membership } from "../membership.js";
import { addressOf, linkTo, roomOf } from "../route.js";
import { hasStatus } from "../service.js";
import type { OpenSpaces } from "../spaces/open-spaces.js";
import { askNewSpace } from "../spaces/space-dialog.js";
import { Workspace } from "../workspace.js";
import type { GuestLinks } from "./guest-links.js";
import { SpaceClient } from "./space-client.js";

const POLL_MS = 500;
/** No answer, or that of a proxy whose server is down. */
const UNANSWERED = [0, 502, 503, 504];

export interface Steps {
  /** Throws if the dialog is out of date. */
  check(): void;
  /** The move has begun. */
  onBegun(): void;
  /** Whether the server has answered the latest question about the move. */
  onAnswer(isAnswered: boolean): void;
}

export interface Destination {
  heading: string;
  field: HTMLElement;
  hint: HTMLElement | null;
  /** Resolves to the page's address after the move. */
  move(steps: Steps): Promise<string>;
}

export function otherSpace(
  spaces: OpenSpaces,
  { membership, space }: Workspace,
  page: Page,
  links: GuestLinks,
): Destination {
  const targets = spaces.listed.filter(({ id, mayWrite }) => id !== space.id && mayWrite);
  const field = element(
    "select",
    { "aria-label": "Space to move the page to", "data-testid": "move-space" },
    ...targets.map(({ id, name }) => new Option(name, id)),
    new Option("A new private space…", ""),
  );
  // One click must not disclose a private page.
  if (space.isPrivate) field.value = "";
  const hint = element("p", { class: "fine" });
  const drawHint = (): void => {
    const target = targets.find(({ id }) => id === field.value);
    const readers = target ? `${target.readers} will read it.` : "You choose its members next.";
    hint.textContent = `${readers} A guest link ends if its maker may not edit there.`;
  };
  field.addEventListener("change", drawHint);
  drawHint();

  const move: Destination["move"] = async ({ check, onBegun, onAnswer }) => {
    const to = field.value || (await askNewSpace(membership));
    if (!to) throw new Error("Nothing was moved, because no space was created.");
    check();
    const shares = links.shares?.map((share) => share.id);
    const id = await membership.change((service) => service.move(space.id, page.lane, to, shares));
    onBegun();
    await whenMoved(membership, id, onAnswer);
    return addressOf(page);
  };
  return { heading: "Move it to another space", field, hint, move };
}

async function whenMoved(membership: Membership, id: string, onAnswer: (isAnswered: boolean) => void): Promise<void> {
  for (; ; await new Promise((resolve) => setTimeout(resolve, POLL_MS))) {
    const [asked] = await Promise.allSettled([membership.service.moveState(id)]);
    if (asked.status === "rejected" && !hasStatus(asked.reason, ...UNANSWERED)) throw asked.reason;
    onAnswer(asked.status === "fulfilled");
    if (asked.status === "rejected") continue;
    const { state, error } = asked.value;
    await membership.refresh();
    if (error) throw new Error(`The move has not finished. The wiki keeps trying. ${error}`);
    if (state === "ended")
      throw new Error("This move did not take place: another move came first, or it was stopped. Close this dialog.");
    if (state === "moved") return;
  }
}

export function otherWiki(workspace: Workspace, page: Page): Destination {
  const { service } = workspace.membership;
  const field = element("input", {
    type: "url",
    "aria-label": "Address of the other wiki",
    "data-testid": "move-node",
  });
  field.value = roomOf(new URL(location.href), service.node);
  const move: Destination["move"] = ({ onBegun }) => {
    const node = field.value.replace(/\/+$/, "");
    if (!/^https?:/.test(node) || !URL.canParse(node) || node === service.node)
      throw new Error("Enter the address of another wiki, starting with http:// or https://.");
    onBegun();
    return moveToWiki(workspace, page.lane, node);
  };
  return { heading: "Move it to another wiki", field, hint: null, move };
}

/** Finishes a move of the demo that an earlier visit began. */
export async function resumeMove(workspace: Workspace): Promise<void> {
  const move = workspace.membership.remembered.get("move");
  if (!move) return;
  await workspace.tree.whenSynced;
  await moveToWiki(workspace, move.page, move.node);
}

async function moveToWiki(workspace: Workspace, page: string, node: string): Promise<string> {
  const { remembered, me } = workspace.membership;
  const { movePages } = await import("./move-pages.js");
  const parameters = { node, database: `remuda-wiki-${new URL(node).host}` };
  const target = await Workspace.open(await Membership.open(parameters, { name: me.name }), { hasSamples: false });
  const clientOf = async ({ remuda, tree, library }: Workspace): Promise<SpaceClient> =>
    new SpaceClient(await remuda, tree, library.startingTexts);
  const onCopied = (_: string, lane: string): string => linkTo(addressOf({ lane }), node);
  try {
    const to = await clientOf(target);
    remembered.set("move", { page, node });
    await movePages(await clientOf(workspace), to, { id: page, page, onCopied });
    remembered.delete("move");
    return linkTo(addressOf({ lane: page }), node);
  } finally {
    await target.close();
  }
}
