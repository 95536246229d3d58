/** Importing files, folders and zips, and exporting a whole wiki. */
import { prosemirrorToYXmlFragment } from "@tiptap/y-tiptap";
import { describe, expect, it } from "vitest";
import * as Y from "yjs";
import { randomHex } from "../wiki/bytes.js";
import { SCHEMA } from "../wiki/content/schema.js";
import { fileAddress, parseFileAddress } from "../wiki/files/address.js";
import { COMMENTS, TEXT } from "../wiki/names.js";
import { exportWiki } from "../wiki/transfer/export.js";
import { fileName, safeFileName } from "../wiki/transfer/paths.js";
import { type Files, folder, loose, unzip, Wiki, zipped } from "./memory-wiki.js";

const DOCS: Files = {
  "docs/README.md": "# Handbook\n[a](guide/10-last.md#top) [b](./guide/) [c](Cafe%CC%81%20menu.MD) [d](gone.md)",
  "docs/Café menu.md": "[a](/guide/2-first.html) [b](guide\\\\10-last) [c](.) ![](img/logo.png) ![](none.png)",
  "docs/guide/10-last.md": "[up](../README.md)",
  "docs/guide/2-first.md": "First",
  "docs/guide/zero.md": "---\ntitle: Zero\nweight: 1\n---\n",
  "docs/img/logo.png": "PNG",
  "docs/img/unused.png": "PNG",
  "docs/plan.pdf": "%PDF",
  "docs/.git/config.md": "x",
};

describe("an import", () => {
  it.each([
    ["folder", folder],
    ["zip", zipped],
  ])("of a %s keeps the tree, links and images, and reports the rest", async (_, pack) => {
    const { pages, report } = await new Wiki().import(await pack(DOCS));
    expect(pages.map(({ path, addresses }) => [path, ...addresses])).toEqual([
      ["Handbook", "→Handbook / guide / 10-last#top", "→Handbook / guide", "→Handbook / Café menu", "gone.md"],
      [
        "Handbook / Café menu",
        "→Handbook / guide / 2-first",
        "→Handbook / guide / 10-last",
        "→Handbook",
        "file logo.png",
        "none.png",
      ],
      ["Handbook / guide"],
      ["Handbook / guide / Zero"],
      ["Handbook / guide / 2-first"],
      ["Handbook / guide / 10-last", "→Handbook"],
    ]);
    expect(Object.fromEntries(report.entries)).toEqual({
      "docs/README.md": [expect.stringContaining("gone.md")],
      "docs/Café menu.md": [expect.stringContaining("none.png")],
      "docs/img/unused.png": [expect.stringContaining("no page shows")],
      "docs/plan.pdf": [expect.stringContaining("Not imported")],
      "docs/.git": [expect.stringContaining("hidden")],
    });
  });

  it("stores linked files and inline images as files, but no hidden file", async () => {
    const text = "[a](My%20plan.PDF#page=2) [b](.env) ![](data:image/gif;base64,R0lG) [![](.x/a.png)](.x/a.png)";
    const wiki = await new Wiki().import(
      folder({ "d/a.md": text, "d/my plan.pdf": "%PDF", "d/.env": "KEY", "d/.x/a.png": "PNG" }),
    );
    expect(wiki.pages[1]?.addresses).toEqual([
      "file my%20plan.pdf",
      ".env",
      "file image.gif",
      "file a.png",
      "file a.png",
    ]);
    expect(await Promise.all([...wiki.stored.values()].map((blob) => blob.text()))).toEqual(["%PDF", "GIF", "PNG"]);
  });

  it("makes a page of every file, whatever the names", async () => {
    const names = ["a.md", "A.md", "a.txt", "a/index.md", "a/index/b.md", "c/index.md", "c/index/index.md", "../d.md"];
    const { pages } = await new Wiki().import(await zipped(Object.fromEntries(names.map((name) => [name, name]))));
    expect(pages.flatMap(({ text }) => text || []).sort()).toEqual(names.sort());
  });

  it("skips a bad file and names the cause", async () => {
    const files = {
      "big.md": new Uint8Array(6 << 20),
      "photo.md": Uint8Array.of(137, 80, 0, 0),
      "a.zip": "x",
      "b.md": "",
    };
    const { pages, report } = await new Wiki().import(loose(files));
    expect(pages.map(({ path }) => path)).toEqual(["b"]);
    expect(String(report)).toMatch(/a.zip\n.*cannot be opened.*\n\nbig.md\n.*5 MB.*\n\nphoto.md\n.*not a text file/);
  });

  it("changes the tree once for many pages, and opens the first before the last is added", async () => {
    const [wiki, events] = [new Wiki(), [] as string[]];
    wiki.catalog.watch(() => events.push(`${wiki.catalog.size} pages`));
    const files = loose(Object.fromEntries(Array.from({ length: 52 }, (_, index) => [`${index}.md`, "Text"])));
    await wiki.import(files, { onFirstPage: (lane) => events.push(`open ${wiki.catalog.page(lane)?.title}`) });
    expect(events).toEqual(["50 pages", "open 0", "52 pages"]);
  });
});

describe("a legacy encoding", () => {
  /** Encodes by searching the decoder's one- and two-byte sequences. */
  function encode(text: string, encoding: string): Uint8Array<ArrayBuffer> {
    const [decoder, codes] = [new TextDecoder(encoding), new Map<string, number[]>()];
    for (let code = 0xffff; code >= 0; code = code === 0x8100 ? 0xff : code - 1) {
      const bytes = code > 0xff ? [code >> 8, code & 0xff] : [code];
      codes.set(decoder.decode(Uint8Array.from(bytes), { stream: true }) + decoder.decode(), bytes);
    }
    return Uint8Array.from([...text].flatMap((sign) => codes.get(sign) ?? []));
  }

  it.each([
    ["shift_jis", "会議室の予約は前日までに行ってください。これは社内のルールです。"],
    ["windows-1251", "Это правила нашей компании. Отпуск нужно согласовать с руководителем за две недели."],
    ["windows-1252", "Café Müller, 20 °C"],
  ])("is detected and reported: %s", async (encoding, text) => {
    const { pages, report } = await new Wiki().import(loose({ "a.md": encode(text, encoding) }));
    expect([pages[0]?.text, String(report)]).toEqual([text, expect.stringContaining(encoding)]);
  });

  it("is asked for if the text is too short to tell", async () => {
    const files = loose({ "a.md": encode("Привет", "koi8-r") });
    expect((await new Wiki().import(files, { askEncoding: async () => "koi8-r" })).pages[0]?.text).toBe("Привет");
    expect((await new Wiki().import(files, { askEncoding: async () => null })).report.failed).toContain("a.md");
  });
});

describe("an export", () => {
  async function sample(): Promise<Wiki> {
    const wiki = await new Wiki().import(folder(DOCS));
    const titles = ["../up", "a:b", "A?B", "files", "wiki.json", "index", ".hidden", "CON", "x".repeat(200), "50% #1"];
    const lanes = titles.map(randomHex);
    for (const [index, lane] of lanes.entries())
      wiki.catalog.add(lane, titles[index], index > 4 ? lanes[index - 1] : null);
    wiki.catalog.archive(lanes[6], true);
    const marks = [{ type: "link", attrs: { href: `#/${lanes[9].slice(0, 12)}` } }, { type: "underline" }];
    const link = { type: "paragraph", content: [{ type: "text", text: "<b>", marks }] };
    const cell = { type: "tableCell", attrs: { colspan: 2 }, content: [link] };
    const content = [{ type: "paragraph" }, { type: "table", content: [{ type: "tableRow", content: [cell] }] }];
    const doc = wiki.read(lanes[1]);
    prosemirrorToYXmlFragment(SCHEMA.nodeFromJSON({ type: "doc", content }), doc.getXmlFragment(TEXT));
    doc
      .getArray(COMMENTS)
      .push([new Y.Map(Object.entries({ by: "a", name: "Ada", atMs: 1, text: "Hm", isDone: true }))]);
    return wiki;
  }

  it("imports as the same wiki, as a zip and unpacked", async () => {
    const wiki = await sample();
    const { zip } = await exportWiki(wiki, "Ours");
    expect((await new Wiki().import([new File([zip], "a.zip")])).pages).toEqual(wiki.pages);
    const files = Object.entries(await unzip(zip)).map(([name, text]) => [
      `Ours/${name}`,
      text.replaceAll("\n", "\r\n"),
    ]);
    expect((await new Wiki().import(folder(Object.fromEntries(files)))).pages).toEqual(wiki.pages);
  });

  it("has safe names and working links without its manifest", async () => {
    const wiki = await sample();
    const { "wiki.json": _, ...files } = await unzip((await exportWiki(wiki, "Ours")).zip);
    expect(Object.keys(files)).toEqual(expect.arrayContaining(["-up.md", "a-b.md", "A-B 2.md", "files 2.md"]));
    expect(files["Handbook/Café menu.md"]).toMatch(/\[c\]\(\.\.\/Handbook\.md\) !\[\]\(\.\.\/files\/\w+\/logo\.png\)/);
    const links = ({ pages }: Wiki) => pages.map(({ path, addresses }) => [path, ...addresses].join()).sort();
    expect(links(await new Wiki().import(await zipped(files)))).toEqual(links(wiki));
  });

  it("that was edited since imports with the edit", async () => {
    const files = await unzip((await exportWiki(await sample(), "Ours")).zip);
    const { pages } = await new Wiki().import(await zipped({ ...files, "a-b.md": "# New\n\nEdited" }));
    expect(pages.find(({ path }) => path === "New")).toMatchObject({ text: "Edited", comments: [{ text: "Hm" }] });
  });

  async function withAttachments(names: string[]): Promise<Wiki> {
    const [wiki, lane] = [new Wiki(), randomHex()];
    wiki.catalog.add(lane, "Page", null);
    const manifest = new Blob([JSON.stringify({ format: "remuda-wiki", version: 9 })]);
    const links = names.map(async (text) => ({
      type: "text",
      text,
      marks: [{ type: "link", attrs: { href: await wiki.files.add(manifest, text) } }],
    }));
    const content = [{ type: "paragraph", content: await Promise.all(links) }];
    prosemirrorToYXmlFragment(SCHEMA.nodeFromJSON({ type: "doc", content }), wiki.read(lane).getXmlFragment(TEXT));
    return wiki;
  }

  it("keeps every attachment under its name, and makes a page of none", async () => {
    const names = [
      "notes.md",
      "NOTES.md",
      "wiki.json",
      ".env",
      "a.zip",
      "../<b>?50% #1).html",
      "Page.html",
      "語".repeat(99),
    ];
    const wiki = await withAttachments(names);
    const copy = await new Wiki().import([new File([(await exportWiki(wiki, "Ours")).zip], "a.zip")]);
    expect([copy.pages, [...copy.stored.keys()], String(copy.report)]).toEqual([
      wiki.pages,
      [...wiki.stored.keys()],
      "",
    ]);
    expect(names.map((name) => parseFileAddress(fileAddress({ id: randomHex(), name }))?.name)).toEqual(names);
  });

  it("names a file that it cannot read, and keeps its address", async () => {
    const wiki = await withAttachments(["plan.pdf"]);
    wiki.stored.clear();
    const { zip, missing } = await exportWiki(wiki, "Ours");
    expect(missing).toEqual([{ label: "plan.pdf in Page.md", error: new Error("It is gone.") }]);
    expect((await new Wiki().import([new File([zip], "a.zip")])).pages).toEqual(wiki.pages);
  });

  it("writes an image that an earlier release stored in a page as a file", async () => {
    const wiki = await withAttachments([]);
    const content = [{ type: "paragraph", content: [{ type: "image", attrs: { src: "data:image/gif;base64,R0lG" } }] }];
    const text = wiki.read(wiki.catalog.first?.lane ?? "").getXmlFragment(TEXT);
    prosemirrorToYXmlFragment(SCHEMA.nodeFromJSON({ type: "doc", content }), text);
    const files = Object.entries(await unzip((await exportWiki(wiki, "Ours")).zip));
    expect(files).toContainEqual([expect.stringMatching(/^files\/\w+\/image.gif$/), "GIF"]);
  });

  it("names files within the limits of file systems", () => {
    expect(["nul.txt", "..", "a\u202egpj.exe", "語".repeat(99)].map(fileName)).toEqual([
      "_nul.txt",
      "Untitled",
      "a-gpj.exe",
      "語".repeat(33),
    ]);
    expect(safeFileName(`${"語".repeat(99)}.pdf`)).toBe(`${"語".repeat(33)}.pdf`);
  });
});
