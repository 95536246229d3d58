/** Moves a page to another wiki, which has its own members and keys (CIP-39 §16.1). */
import * as Y from "yjs";
import type { Page } from "./catalog.js";
import { Membership } from "./membership.js";
import { addressOf, linkTo } from "./route.js";
import { Workspace } from "./workspace.js";

const TIMEOUT_MS = 60_000;

export const STEPS = [
  "Open the other wiki",
  "Copy the text, comments and history",
  "Wait until the copy is saved and verified",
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
  const until = async (isDone: () => boolean): Promise<void> => {
    while (!isDone()) await (await workspace.remuda).wait(50, { signal });
  };
  at(0);
  const parameters = { node, database: `remuda-wiki-${new URL(node).host}` };
  const membership = await Membership.open(parameters, { name: workspace.membership.me.name });
  const target = await Workspace.open(membership, { hasSamples: false });
  try {
    await until(() => source.synced && target.tree.synced);
    at(1);
    const lane = await target.addPage(page.title, null);
    const copy = target.page(lane);
    // Edits that arrive during the move are copied too.
    const isCopied = (): boolean => {
      const text = Y.encodeStateAsUpdate(source.doc);
      Y.applyUpdate(copy.doc, text);
      if (copy.saveError) throw copy.saveError;
      return Y.snapshotContainsUpdate(Y.snapshot(copy.durableDoc), text);
    };
    at(2);
    await Promise.all([until(isCopied), target.tree.whenDurable({ signal }), source.whenDurable({ signal })]);
    at(3);
    const address = linkTo(addressOf({ lane }), node);
    workspace.catalog.move(page.lane, address);
    await workspace.tree.whenDurable({ signal });
    await (await workspace.remuda).closeLane(page.lane, { signal }).catch((error: { code?: string }) => {
      // A page gets its lane at the first edit.
      if (error.code !== "provider/lane-not-found") throw error;
    });
    await until(isCopied);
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
