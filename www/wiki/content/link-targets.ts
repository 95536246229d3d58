/** Finds the page that a member means by a title or a path, in all their spaces. */
import type { Page } from "../catalog.js";
import { fold } from "../terms.js";
import type { Workspace } from "../workspace.js";

export type LinkedSpace = Pick<Workspace, "catalog" | "space">;

export interface LinkTarget {
  page: Page;
  /** Its path. In another space than the linking page's, it starts with that space's name. */
  label: string;
  /** Its path within its space. */
  path: string;
}

/** From the strictest comparison to the loosest. */
const SPELLINGS: ((text: string) => string)[] = [
  (text) => text,
  (text) => text.toLowerCase(),
  (text) =>
    fold(text)
      .replace(/\s+/g, " ")
      .replace(/ ?\/ ?/g, "/"),
];

/** The pages of `own` come first, then those of the common space. Archived pages come last. */
export function linkTargets(own: LinkedSpace, all: readonly LinkedSpace[]): LinkTarget[] {
  const others = all.filter((it) => it !== own && !it.space.hasLeft);
  others.sort((left, right) => Number(left.space.isPrivate) - Number(right.space.isPrivate));
  const targets = [own, ...others].flatMap(({ catalog, space }) =>
    catalog.outline({ withArchived: true }).map((page) => {
      const path = catalog.path(page);
      return { page, path, label: space === own.space ? path : `${space.name} / ${path}` };
    }),
  );
  return targets.sort((left, right) => Number(left.page.isArchived) - Number(right.page.isArchived));
}

export function findTarget(targets: readonly LinkTarget[], text: string): Page | undefined {
  for (const spell of SPELLINGS) {
    const wanted = spell(text);
    const found =
      targets.find(({ page, label }) => !page.isArchived && spell(label) === wanted) ??
      targets.find(({ page, label, path }) => [page.title, path, label].some((name) => spell(name) === wanted));
    if (found) return found.page;
  }
  return undefined;
}
