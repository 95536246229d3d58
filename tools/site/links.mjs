// @ts-check
// VitePress checks only the pages that a text links to. This also checks anchors and the navigation.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ORIGIN = "https://site.invalid";

/** The links of the built site in `folder` that lead to no page or anchor of it. @type {(folder: string) => string[]} */
export function brokenLinks(folder) {
  const targets = new Set();
  /** @type {{ page: string, url: URL }[]} */
  const links = [];
  for (const page of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    if (!page.endsWith(".html")) continue;
    const html = readFileSync(join(folder, page), "utf8");
    const address = new URL(page, ORIGIN);
    targets.add(address.pathname);
    for (const [, id] of html.matchAll(/<[^<>]* id="([^"]*)"/g)) targets.add(`${address.pathname}#${id}`);
    for (const [, href] of html.matchAll(/<a\b[^<>]* href="([^"]*)"/g))
      links.push({ page, url: new URL(href, address) });
  }
  return links.flatMap(({ page, url }) => {
    const target = url.pathname.replace(/\/$/, "/index.html") + decodeURIComponent(url.hash);
    return url.origin !== ORIGIN || targets.has(target) ? [] : `${page}: ${target}`;
  });
}
