/** Which page the address names, and how the wiki is asked to begin. */
import type { Page } from "./catalog.js";

/** As many digits of a lane as tell 463 of them apart, and a few more. */
const DIGITS = 12;

export const addressOf = ({ lane }: Pick<Page, "lane">): string => `#/${lane.slice(0, DIGITS)}`;

/** Splits a page's address into the start of its lane and a heading's anchor, such as `#setup`. Null for other addresses. */
export function parseAddress(hash: string): { prefix: string; anchor: string } | null {
  const [, prefix, anchor = ""] = /^#\/([0-9a-f]+)(#.*)?$/.exec(hash) ?? [];
  return prefix ? { prefix, anchor } : null;
}

export const addressOfSpace = (id: string): string => `#/space/${id}`;

export const spaceInAddress = (hash: string): string | null => /^#\/space\/(\w+)$/.exec(hash)?.[1] ?? null;

/** A link for other people. It carries nothing about the sender. */
export function linkTo(hash: string, node: string | null = new URLSearchParams(location.search).get("node")): string {
  return `${location.origin}${location.pathname}${node === null ? "" : `?${new URLSearchParams({ node })}`}${hash}`;
}

export const isThisWiki = (link: URL): boolean =>
  link.origin === location.origin && link.pathname === location.pathname && linkTo("", link.searchParams.get("node")) === linkTo("");

export interface Parameters {
  /** Whose wiki it is. */
  node: string;
  database: string;
}

/** The provider one port further: the demo serves its pages from one, has the wiki at the next, and at the one after it a place to move pages to. */
function next(node: string): string {
  const address = new URL(node);
  address.port = String(Number(address.port || 80) + 1);
  return address.origin;
}

export function parameters(address: URL, hasWiki: boolean): Parameters {
  const { searchParams, origin } = address;
  const node = (searchParams.get("node") ?? (hasWiki ? new URL(".", address).href : next(origin))).replace(/\/+$/, "");
  return { node, database: searchParams.get("database") ?? `remuda-wiki-${new URL(node).host}` };
}

/** Where a page can be given a stream of its own. */
export const roomOf = (address: URL, node: string): string => address.searchParams.get("room") ?? next(node);
