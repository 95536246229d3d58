/** What of the wiki needs no browser: the pages that it begins with, and its tree. */
import { createHash } from "node:crypto";
import * as Y from "yjs";
import { describe, expect, it } from "vitest";
import { Catalog } from "../wiki/catalog.js";
import { TEXT } from "../wiki/names.js";
import { seeds } from "../wiki/seed/index.js";
import { PAGES, seedPages } from "../wiki/seed/pages.js";
import { plainText } from "../wiki/search.js";

const CATALOG = "f".repeat(64);
const LANES = Array.from({ length: PAGES + 3 }, (_, index) => index.toString(16).padStart(64, "0"));

const seed = (lane: string): Uint8Array => seeds(CATALOG, LANES).get(lane)!();

const opened = (update: Uint8Array): Y.Doc => {
  const doc = new Y.Doc();
  Y.applyUpdate(doc, update);
  return doc;
};

describe("the seeded wiki", () => {
  it("has 463 pages, each with a text and a name that no other page beside it has", () => {
    const pages = seedPages();
    expect(pages).toHaveLength(463);
    expect(new Set(pages.map(({ parent, title }) => `${parent} ${title}`)).size).toBe(463);
    const texts = seeds(CATALOG, LANES);
    const words = LANES.slice(0, PAGES).map((lane) => plainText(opened(texts.get(lane)!()).getXmlFragment(TEXT)).split(/\s+/).length);
    expect(Math.min(...words)).toBeGreaterThan(4);
    expect(words.reduce((sum, count) => sum + count)).toBeGreaterThan(25_000);
  });

  it("is the same bytes whoever writes it, so that two who begin at once begin the same", () => {
    for (const lane of [CATALOG, LANES[0]!, LANES[200]!, LANES.at(-1)!]) expect(Buffer.compare(seed(lane), seed(lane))).toBe(0);
    const twice = opened(seed(CATALOG));
    Y.applyUpdate(twice, seed(CATALOG));
    expect(new Catalog(twice).size).toBe(463);
  });

  it("never changes, because stored edits refer to its bytes", () => {
    const hash = createHash("sha256");
    for (const update of seeds(CATALOG, LANES).values()) hash.update(update());
    expect(hash.digest("hex")).toMatchInlineSnapshot(`"02fc7e3400318d0e7ae6b44a60db30cb74c4ed4cf8e20400a49a72c9087d4569"`);
  });

  it("is a tree whose every page can be reached", () => {
    const catalog = new Catalog(opened(seed(CATALOG)));
    const count = (parent: string | null): number => catalog.children(parent).reduce((sum, { lane }) => sum + 1 + count(lane), 0);
    expect(count(null)).toBe(463);
    expect(catalog.first?.title).toBe("Welcome to Harbour Line");
  });
});

describe("the tree", () => {
  it("survives two members who put each other's page below their own", () => {
    const catalog = new Catalog(new Y.Doc());
    catalog.add("a", "A", "b");
    catalog.add("b", "B", "a");
    catalog.add("c", "C", "not-received-yet");
    expect(catalog.outline().map((page) => catalog.path(page))).toEqual(["A", "A / B", "C"]);
    expect(() => catalog.place("a", "b", null)).toThrow("under itself");
  });

  it("takes many pages in one change, in the order given", () => {
    const catalog = new Catalog(new Y.Doc());
    catalog.add("z", "Z", null);
    let changes = 0;
    catalog.watch(() => changes++);
    catalog.addAll(["c", "b", "a"].map((lane) => ({ lane, title: lane, parent: null, room: null })));
    expect([changes, catalog.outline().map(({ lane }) => lane)]).toEqual([1, ["z", "c", "b", "a"]]);
  });

  it("has every page in the tree or the archive, whatever two members do at once", () => {
    const [docs, lanes] = [[new Y.Doc(), new Y.Doc()] as const, [..."abcdef"]];
    const catalogs = docs.map((doc) => new Catalog(doc));
    for (const lane of lanes) catalogs[0].add(lane, lane, null);
    let state = 1;
    const pick = <T>(from: T[]): T => from[(state = (state * 48_271) % 2_147_483_647) % from.length];
    for (let round = 0; round < 100; round++) {
      for (const [index, doc] of docs.entries()) Y.applyUpdate(doc, Y.encodeStateAsUpdate(docs[1 - index]));
      for (const catalog of catalogs) {
        expect([...catalog.outline(), ...catalog.archived].map(({ lane }) => lane).sort()).toEqual(lanes);
        const [lane, parent, restored] = [pick(lanes), pick(lanes), pick(lanes)];
        if (catalog.canPlace(lane, parent)) catalog.place(lane, parent, null);
        catalog.archive(pick(lanes), true);
        catalog.archive(restored, false);
        expect(catalog.outline().map(({ lane }) => lane)).toContain(restored);
      }
    }
  });

  it("keeps what is archived, and takes it out of sight", () => {
    const catalog = new Catalog(new Y.Doc());
    catalog.add("a", "A", null);
    catalog.archive("a", true);
    expect([catalog.children(null), catalog.archived.map(({ title }) => title)]).toEqual([[], ["A"]]);
    catalog.archive("a", false);
    expect(catalog.children(null)).toHaveLength(1);
  });
});
