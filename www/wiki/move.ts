/** Moves a page to another wiki, which has its own members and keys (CIP-39 §16.2). */
import { lanesOf } from "remuda/yjs";
import * as Y from "yjs";
import { randomHex } from "./bytes.js";
import type { Page } from "./catalog.js";
import { filesIn } from "./files/address.js";
import { History } from "./history/versions.js";
import { Membership } from "./membership.js";
import { addressOf, linkTo } from "./route.js";
import { contentOf } from "./text.js";
import { Workspace } from "./workspace.js";

const TIMEOUT_MS = 60_000;

export const STEPS = [
  "Open the other wiki",
  "Copy and verify the text, files, comments and history",
  "Add the page to the other wiki",
  "Make this page read-only and link to the copy",
] as const;

/** Resolves to the page's new address. The original does not change before the last step. */
export async function moveOut(
  workspace: Workspace,
  page: Page,
  node: string,
  at: (step: number) => void,
): Promise<string> {
  if (!/^https?:/.test(node) || !URL.canParse(node) || node === workspace.membership.service.node) {
    throw new Error("Enter the address of another wiki, starting with http:// or https://.");
  }
  const source = workspace.page(page.lane);
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  at(0);
  const { moveDocument } = await import("remuda/admin");
  const parameters = { node, database: `remuda-wiki-${new URL(node).host}` };
  const membership = await Membership.open(parameters, { name: workspace.membership.me.name });
  const target = await Workspace.open(membership, { hasSamples: false });
  try {
    const [from, to] = await Promise.all([workspace.remuda, target.remuda]);
    while (!source.synced || !target.tree.synced) await from.wait(50, { signal });
    await source.whenDurable({ signal });
    at(1);
    const history = new History(source.doc);
    const texts = [contentOf(source.doc), ...history.versions.reverse().map((version) => history.content(version))];
    target.files.follow(to);
    for (const { id, name } of filesIn({ content: texts }))
      await target.files.add(await workspace.files.read(id), name);
    while (target.files.pendingDurable > 0) await to.wait(50, { signal });
    const room = randomHex();
    const { document: lane } = await lanesOf(to, room);
    const address = linkTo(addressOf({ lane }), node);
    const redirect = async (): Promise<void> => {
      at(2);
      target.catalog.add(lane, page.title, null, room);
      await target.tree.whenDurable({ signal });
      at(3);
      workspace.catalog.move(page.lane, address);
      await workspace.tree.whenDurable({ signal });
    };
    // The starting text of a sample page is in no lane.
    const include = Y.encodeStateAsUpdate(source.doc);
    await moveDocument({ from, to, document: workspace.roomOf(page.lane), as: room, include, redirect, signal });
    return address;
  } catch (cause) {
    if (!signal.aborted) throw cause;
    throw new Error("The move did not finish in a minute. The text is still here. Check that both wikis are online.", {
      cause,
    });
  } finally {
    await target.close();
  }
}
