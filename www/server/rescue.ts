/** A restore can bring a deleted space back with the only copy of a page that had left it. That page is copied out again. */
import type { Page } from "../wiki/catalog.js";
import { inWaves, type SpaceClient } from "../wiki/sharing/space-client.js";
import type { Copies, Forwardings, Spaces } from "./copies.js";
import { undeletedFiles, verifyText } from "./originals.js";

const NO_COPY =
  "A deleted space stays stored, because it has a moved page whose new space is unknown. Ask a member of that new space to open the wiki.";

/** Resolves once each page of `forwardings` is verified in its new space, or is known to be deleted. It can be repeated. */
export async function rescuePages(
  source: SpaceClient,
  forwardings: Forwardings,
  copies: Copies,
  spaces: Spaces,
): Promise<void> {
  const { catalog, files } = source;
  const tree = await source.firstTreeLane();
  const filesOf = ({ lane }: Page): string[] =>
    files.storedDepartures.filter((it) => it.lane === lane).map(({ id }) => id);
  const isDue = (page: Page): boolean => {
    if (page.isDeleted || !(page.lane in forwardings)) return false;
    const copied = catalog.copied(page.lane);
    return copied?.tree !== tree || copied.isErased !== true;
  };
  const rescue = async (page: Page): Promise<void> => {
    const sealed = forwardings[page.lane] || catalog.copied(page.lane)?.forwarding;
    if (copies.leadsToDeletion(spaces, page.lane, sealed)) return;
    const copy = await copies.follow(spaces, page.lane, sealed);
    if (!copy) throw new Error(NO_COPY);
    const { lane } = copy.page;
    const target = copy.client;
    if (copy.page.isDeleted || spaces.deletedPages.has(lane)) return;
    const isWanted = undeletedFiles(spaces, page);
    const copied = await verifyText(source, page, copy, tree, isWanted);
    for (const id of filesOf(page).filter(isWanted)) await source.verifyFile(id, target);
    // The backup may have caught the move halfway.
    if (target.catalog.isMoving(lane)) target.catalog.finishArrival(lane, target.catalog.titleOf(lane)?.text ?? "");
    await target.saveTree();
    // A later attempt then only verifies the copy.
    catalog.noteCopied(page.lane, { ...catalog.copied(page.lane), ...copied, isErased: false });
    await source.saveTree();
  };
  const errors: unknown[] = [];
  await inWaves(catalog.entries.filter(isDue), (page) => rescue(page).catch((error) => errors.push(error)));
  if (errors.length > 0) throw errors[0];
}
