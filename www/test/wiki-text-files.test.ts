/** An imported `.txt` file is an attachment if a Markdown page links to it. */
import { expect, it } from "vitest";
import { folder, loose, Wiki } from "./memory-wiki.js";

const outcome = ({ pages, report }: Wiki) => [...pages.map((it) => [it.path, ...it.addresses].join()), `${report}`];

it.each(["[a](data/Log.txt)", "[a](./data/log.TXT#L3)", "[[Log.txt]]", "![[Log.txt]]", "[[Log.txt|a]]"])(
  "%s attaches the file, whatever its content",
  async (text) => {
    const files = { "v/Start.md": text, "v/data/Log.txt": new Uint8Array([0, 255]), "v/Note.txt": "Hm" };
    expect(outcome(await new Wiki().import(folder(files)))).toEqual(["v", "v / Note", "v / Start,file Log.txt", ""]);
  },
);

it("text files stay pages if only they link to each other, or if the link has no extension", async () => {
  const files = { "a.txt": "[b](b.txt)", "Start.md": "[c](c)", "b.txt": "", "c.txt": "" };
  expect(outcome(await new Wiki().import(loose(files)))).toEqual(["a,→b", "Start,→c", "b", "c", ""]);
});
