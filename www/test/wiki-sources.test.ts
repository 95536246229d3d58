/** Importing what other tools write: Obsidian vaults, GitHub wikis, Notion downloads and zips from Windows. */
import { describe, expect, it } from "vitest";
import { exportWiki } from "../wiki/transfer/export.js";
import { decodeName, guessCodePage } from "../wiki/transfer/zip-names.js";
import { type Files, folder, loose, unzip, Wiki, zipped } from "./memory-wiki.js";

const bytesOf = async (files: Files) => new Uint8Array(await (await zipped(files))[0].arrayBuffer());
const page = ({ pages }: Wiki, title: string) => pages.find(({ path }) => path.split(" / ").at(-1) === title);
const markdownOf = async (wiki: Wiki) => unzip((await exportWiki(wiki, "Ours")).zip);

const VAULT: Files = {
  "v/.obsidian/app.json": "{}",
  "v/Start.md": "Start",
  "v/People/Rules.md":
    "---\naliases: [Policy]\n---\n## Asking: how?\nEarly ^early\n\n## Sick\n### Notes\n## Leave\n### Notes",
  "v/People/Index.md": "[[Plan]]",
  "v/People/Plan.md": "",
  "v/Work/Old/Plan.md": "",
  "v/Work/v1.2 why?.md": "",
  "v/Work/C# tips.md": "",
  "v/Files/floor plan.png": "PNG",
  "v/Files/form.pdf": "%PDF",
};
const vault = (text: string, more: Files = {}) => new Wiki().import(folder({ ...VAULT, "v/Start.md": text, ...more }));
const notes = ({ report }: Wiki) => [...(report.notes.get("v/Start.md") ?? [])];

describe("in an Obsidian vault", () => {
  const RULES = "→v / People / Rules";

  it.each([
    ["[[rules]]", "rules", RULES],
    ["**[[People/Rules.md|the *rules*]]**", "the *rules*", RULES],
    ["[[Rules#Asking how]]", "Rules > Asking how", `${RULES}#asking-how`],
    ["[[Rules#Leave#Notes|x]]", "x", `${RULES}#notes-1`],
    ["[[Rules#Sick|x]]", "x", `${RULES}#sick`],
    ["[[Policy]]", "Policy", RULES],
    ["[[Old/Plan]]", "Old/Plan", "→v / Work / Old / Plan"],
    ["[[v1.2 why?]]", "v1.2 why?", "→v / Work / v1.2 why?"],
    ["[[C# tips]]", "C# tips", "→v / Work / C# tips"],
    ["[[#Own part]]\n## Own part", "Own partOwn part", "→v / Start#own-part"],
    ["[a](Rules.md#Asking%20how)", "a", `${RULES}#asking-how`],
    ["| a |\n|-|\n| [[Rules\\|b]] |", "ab", RULES],
    ["| a |\n|-|\n| [[Rules|b]] |", "ab", RULES],
    ["---\nsee: '[[Rules]]'\n---", "seeRules", RULES],
    ["---\nsee: [[Rules]]\n---", "seeRules", RULES],
    ["![[floor plan.png|300]]", "", "file floor%20plan.png"],
    ["![](floor%20plan.png)", "", "file floor%20plan.png"],
    ["![[form.pdf#page=2]]", "form.pdf > page=2", "file form.pdf"],
    ["![](form.pdf)", "form.pdf", "file form.pdf"],
    ["[[1]](https://example.org)", "[1]", "https://example.org"],
  ])("%j works", async (source, text, address) => {
    const wiki = await vault(source);
    expect([page(wiki, "Start")?.text, page(wiki, "Start")?.addresses, notes(wiki)]).toEqual([text, [address], []]);
  });

  it.each([
    ["[[Gone|x]]", "[[Gone|x]]", "[[Gone|x]] leads nowhere"],
    ["![[gone.png]]", "![[gone.png]]", "leads nowhere"],
    ["[[Rules#Gone]]", "Rules > Gone", "Rules.md#Gone leads nowhere"],
    ["[[Rules#^gone|x]]", "x", "no such block"],
    ["[x](#gone)", "x", "#gone leads nowhere"],
    ["[x](file:///C:/a.doc)", "x", "leads nowhere"],
    ["[[Rules#^early|x]]", "x", "section that has the block"],
    ["![[Rules]]", "Rules", "became a link"],
    ["$a_1 * b_2 * \\{c\\}$", "$a_1 * b_2 * \\{c\\}$", "Formulas"],
    ["> $$\n> a \\\\ b\n> $$", "$$a \\\\ b$$", "Formulas"],
    ["a %%[[Gone]]%% b%%c%%", "a b", "Comments between %% were left out"],
    ["a\n%%\nsecret\n\n- secret\n\n# secret\n%%\n\nb", "ab", "were left out"],
    ["%%\n```\nsecret\n%%\n\na %%secret%% `%%b%%`", "a %%b%%", "were left out"],
    ["> a %%secret\n> secret%% b", "a b", "were left out"],
    ["| a |\n|-|\n| b %%secret | secret%% |", "ab", "were left out"],
    [`a%%${"secret ".repeat(1_000)}%%`, "a", "were left out"],
    ["a\n\n%% secret\n\nsecret", "a", "the rest of the file was left out"],
  ])("%j is reported", async (source, text, note) => {
    const wiki = await vault(source);
    expect([page(wiki, "Start")?.text, notes(wiki)]).toEqual([text, [expect.stringContaining(note)]]);
  });

  it("a %% in code, an escaped one and a single one in a line stay text", async () => {
    const wiki = await vault("`%%a%%` \\%% b\n```\n%%c%%\n```\n100%% d");
    expect([page(wiki, "Start")?.text, notes(wiki)]).toEqual(["%%a%% %% b%%c%%100%% d", []]);
  });

  it("a single note with a wikilink loses its comments too, also in its title", async () => {
    const wiki = await new Wiki().import(folder({ "Note.md": "# Plan %%secret%%\n\na %%secret%% [[Note|b]]" }));
    expect([page(wiki, "Plan")?.text, String(wiki.report)]).toEqual(["a b", expect.stringContaining("left out")]);
  });

  it("code, escaped brackets and prices stay text", async () => {
    const wiki = await vault("`[[Rules]]` \\[[Rules]] $5 or $6, a == b == c\n```\n[[Rules]]\n```");
    expect(page(wiki, "Start")).toMatchObject({
      text: "[[Rules]] [[Rules]] $5 or $6, a == b == c[[Rules]]",
      addresses: [],
    });
  });

  it("a copy without the settings folder is recognised by its links", async () => {
    const { "v/.obsidian/app.json": _, ...files } = VAULT;
    const text = "[[Rules#^early]] ![](floor%20plan.png) ![[floor plan.png#outline|9]]";
    const wiki = await new Wiki().import(await zipped({ ...files, "v/Start.md": text }));
    expect(page(wiki, "Start")?.addresses).toEqual([
      `${RULES}#asking-how`,
      "file floor%20plan.png",
      "file floor%20plan.png",
    ]);
  });

  it("the nearest of two pages with one name wins", async () => {
    expect(page(await vault(""), "People")?.addresses).toEqual(["→v / People / Plan"]);
  });

  it("callouts, highlights, line ends and properties are exported as Markdown", async () => {
    const matter = "---\ntags:\n  - a\n  - b\nversion: 1.10\nempty:\nowner:\n  name: Ada\n---\n";
    const wiki = await vault(`${matter}> [!tip]- Be ==quick==\n> One\n> two\n\n![[floor plan.png|Plan|30x20]]`);
    expect((await markdownOf(wiki))["v/Start.md"]).toContain(
      `${matter}# Start\n\n> [!tip]\n>\n> **Be <mark>quick</mark>**\n>\n> One\\\n> two\n\n![Plan](`,
    );
    expect(page(wiki, "Start")?.json).toContain('"width":30,"height":20');
  });
});

const GITHUB: Files = {
  "tool.wiki/Home.md":
    "[[Getting Started]] [[Read this|Getting-Started#first-steps]] [[FAQ|Getting Started]] [a](FAQ) " +
    "[b](https://github.com/us/tool/wiki/FAQ) [c](https://github.com/us/other/wiki/FAQ) [[/img/a.png|alt=Map]] [[Site|https://example.org]]",
  "tool.wiki/guide/Getting-Started.md": "## First steps",
  "tool.wiki/guide/FAQ.md": "",
  "tool.wiki/img/a.png": "PNG",
};

it("a GitHub wiki has the label first, and hyphens for spaces", async () => {
  const wiki = await new Wiki().import(folder(GITHUB));
  const [started, faq] = ["Getting Started", "FAQ"].map((title) => `→tool.wiki / guide / ${title}`);
  expect([page(wiki, "Home")?.addresses, String(wiki.report)]).toEqual([
    [
      started,
      `${started}#first-steps`,
      started,
      faq,
      faq,
      "https://github.com/us/other/wiki/FAQ",
      "file a.png",
      "https://example.org",
    ],
    "",
  ]);
});

const [TEAM, TASKS, DESKS] = ["a1", "b2", "c3"].map((pair) => pair.repeat(16));
const EXPORT = "Export-11111111-2222-3333-4444-555555555555";

/** Newer exports name a folder without its page's id. */
async function notionParts(hasIds: boolean): Promise<Files> {
  const team = hasIds ? `Team ${TEAM}` : "Team";
  const tasks = `${team}/${hasIds ? `Tasks ${TASKS}` : "Tasks"}`;
  const text = `# Team\n\n<aside>\n💡 Read **this**\n\n</aside>\n\n[Tasks](${encodeURI(`${team}/Tasks ${TASKS}.csv`)}) [Desks](https://www.notion.so/Desks-${DESKS}?pvs=21) ![](${encodeURI(team)}/a.png)`;
  return {
    [`${EXPORT}-Part-1.zip`]: await bytesOf({
      [`${EXPORT}/Team ${TEAM}.md`]: text,
      [`${EXPORT}/${team}/Tasks ${TASKS}.csv`]: "\ufeffName\nDesks",
      [`${EXPORT}/${team}/Tasks ${TASKS}_all.csv`]: '\ufeffName,Status,For\r\nDesks,"*Done*, <b>",\r\n',
    }),
    [`${EXPORT}-Part-2.zip`]: await bytesOf({
      [`${EXPORT}/${tasks}/Desks ${DESKS}.md`]: `# Desks\n\nStatus: Done\nFor: Team (../../Team%20${TEAM}.md)\n\nNote: text`,
      [`${EXPORT}/${team}/a.png`]: "PNG",
    }),
  };
}

describe("a Notion download", () => {
  it.each([
    ["as it comes", true, zipped],
    ["with short folder names", false, zipped],
    ["as its parts", true, loose],
  ])("imports %s", async (_, hasIds, pack) => {
    const wiki = await new Wiki().import(await pack(await notionParts(hasIds)));
    expect(wiki.pages.map(({ path, text, addresses }) => [path, text, ...addresses])).toEqual([
      ["Team", "💡 Read thisTasks Desks ", "→Team / Tasks", "→Team / Tasks / Desks", "file a.png"],
      ["Team / Tasks", "NameStatusForDesks*Done*, <b>", "→Team / Tasks / Desks"],
      ["Team / Tasks / Desks", "StatusDoneForTeamNote: text", "→Team"],
    ]);
    expect([wiki.pages[0]?.json.includes('"callout":"note"'), String(wiki.report)]).toEqual([true, ""]);
  });

  it.each([
    ["a,b\n".repeat(10_001), "20000 cells"],
    ['a,b\n"1,2', "not valid CSV"],
  ])("attaches a table that a page cannot hold: %#", async (csv, note) => {
    const wiki = await new Wiki().import(await zipped({ [`Big ${TASKS}.csv`]: csv }));
    expect([wiki.pages[0]?.addresses, String(wiki.report)]).toEqual([
      [`file Big%20${TASKS}.csv`],
      expect.stringContaining(note),
    ]);
  });

  it("names a damaged part, and imports the others", async () => {
    const wiki = await new Wiki().import(await zipped({ ...(await notionParts(true)), [`${EXPORT}-Part-2.zip`]: "x" }));
    expect([wiki.pages.length, [...wiki.report.failed]]).toEqual([2, [`${EXPORT}-Part-2.zip`]]);
  });
});

it.each([
  [
    "vault",
    () =>
      vault("---\nsee: ['[[Rules]]', b]\n---\n> [!note] A\n\n[[Gone]] [[Rules#Gone]] [x](Rule) ![[floor plan.png|9]]"),
  ],
  ["GitHub wiki", () => new Wiki().import(folder(GITHUB))],
  ["Notion download", async () => new Wiki().import(await zipped(await notionParts(true)))],
])("the export of an imported %s imports again unchanged", async (_, imported) => {
  const wiki = await imported();
  const { zip } = await exportWiki(wiki, "Ours");
  const copy = await new Wiki().import([new File([zip], "a.zip")]);
  expect(copy.pages).toEqual(wiki.pages);
  expect(await markdownOf(copy)).toEqual(await unzip(zip));
});

describe("a name in a zip from Windows", () => {
  it.each([
    ["Übersicht Größe.md", "9a626572736963687420477294e1652e6d64"],
    ["Café.md", "436166822e6d64"],
    ["Reunião/Ação.md", "5265756e69c66f2f4187c66f2e6d64"],
    ["Økonomi på kontoret.md", "9d6b6f6e6f6d69207086206b6f6e746f7265742e6d64"],
    ["Année/Été à Noël.md", "416e6e82652f9074822085204e6f896c2e6d64"],
    ["Índice.md", "d66e646963652e6d64"],
    ["Zażółć gęślą.md", "5a61bea288862067a9986ca52e6d64"],
    ["Příručka.md", "50fda172759f6b612e6d64"],
    ["Łódź.md", "9da264ab2e6d64"],
    ["Çalışma planı.md", "80616c8d9f6d6120706c616e8d2e6d64"],
    ["Отпуск.md", "8ee2afe3e1aa2e6d64"],
    ["План.md", "8faba0ad2e6d64"],
    ["Правила/Отчёт за год.md", "8fe0a0a2a8aba02f8ee2e7f1e220a7a020a3aea42e6d64"],
    ["会議.md", "89ef8b632e6d64"],
    ["議事録/予定表.md", "8b638e96985e2f975c92e8955c2e6d64"],
    ["メモ.md", "838183822e6d64"],
    ["会议记录.md", "bbe1d2e9bcc7c2bc2e6d64"],
    ["项目计划.md", "cfeec4bfbcc6bbae2e6d64"],
    ["회의록.md", "c8b8c0c7b7cf2e6d64"],
    ["會議記錄.md", "b77cc4b3b04fbffd2e6d64"],
    ["Σημειώσεις.md", "919ea39ca0e9a99ca0aa2e6d64"],
    ["Übersicht.md", "dc62657273696368742e6d64"],
    ["Отпуск.md", "cef2eff3f1ea2e6d64"],
  ])("is read as %s", (name, hex) => {
    const bytes = Buffer.from(hex, "hex");
    expect(decodeName(guessCodePage([bytes], "", "en-US"), bytes)).toBe(name);
  });

  it("follows the spelling in the pages' links", async () => {
    const zip = Buffer.from(await bytesOf({ "a.md": "[x](%D0%AF%D0%B4.md)", "QQ.md": "" }));
    for (let at = zip.indexOf("QQ.md"); at >= 0; at = zip.indexOf("QQ.md")) zip.set([0x9f, 0xa4], at);
    const wiki = await new Wiki().import(loose({ "a.zip": new Uint8Array(zip) }));
    expect([page(wiki, "a")?.addresses, String(wiki.report)]).toEqual([["→Яд"], expect.stringContaining("ibm866")]);
  });
});
