/** The Share dialog: a page's link, who can read it, and moving it to a wiki with other members. */
import { element } from "../shared/dom.js";
import type { Page } from "./catalog.js";
import { action, copyField, openDialog } from "./dialog.js";
import { moveOut, STEPS } from "./move.js";
import { addressOf, linkTo, roomOf } from "./route.js";
import type { Workspace } from "./workspace.js";

const ACCESS = {
  demo: "In this demo, anyone who opens the link becomes a member. The demo server holds the keys, so it can read the pages.",
  team: "New people need an invite from the owner. The provider stores only encrypted text. It can see who edits, when and how much.",
};

export function openShare(workspace: Workspace, page: Page): void {
  const { kind } = workspace.membership.info;
  openDialog(
    "share",
    `Share “${page.title}”`,
    copyField("Link to this page", "share-link", linkTo(addressOf(page))),
    element("h3", {}, "Who can read it"),
    element("p", {}, `Every member of this wiki. ${ACCESS[kind]}`),
    ...(kind === "demo" && page.movedTo === null ? moveSection(workspace, page) : []),
  );
}

function moveSection(workspace: Workspace, page: Page): HTMLElement[] {
  const items = STEPS.map((step) => element("li", {}, step));
  const steps = element("ol", { class: "steps", "data-testid": "move-steps", hidden: "" }, ...items);
  const node = element("input", { type: "url", "aria-label": "Address of the other wiki", "data-testid": "move-node" });
  node.value = roomOf(new URL(location.href), workspace.membership.service.node);
  const at = (step: number): void => {
    steps.hidden = false;
    for (const [index, item] of items.entries())
      item.dataset.state = index < step ? "done" : index === step ? "now" : "next";
  };
  const move = action("Move it out", { class: "plain", "data-testid": "move" }, async () => {
    const href = await moveOut(workspace, page, node.value.replace(/\/+$/, ""), at).catch((error: unknown) => {
      steps.querySelector("[data-state=now]")?.setAttribute("data-state", "failed");
      throw error;
    });
    at(STEPS.length);
    move.remove();
    const link = element("a", { href, "data-testid": "moved" }, "Open it in the other wiki");
    steps.after(element("p", { role: "status" }, "The page has moved. ", link, "."));
  });
  return [
    element("h3", {}, "Not for everybody?"),
    element(
      "p",
      {},
      "Move the page to another wiki, with its own members and keys. Members here keep the text as it is now.",
    ),
    element("div", { class: "rename" }, node, move),
    steps,
  ];
}
