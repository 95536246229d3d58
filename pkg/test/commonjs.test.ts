import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

test("requiring the package chooses no copy of Yjs", { timeout: 120_000 }, () => {
  const program = `
    for (const entry of ["admin", "yjs", "yjs/keeper", "tiptap"]) require("remuda/" + entry);
    console.log("__ $YJS$ __" in globalThis);`;
  const output = execFileSync(process.execPath, ["--input-type=commonjs", "--eval", program], { encoding: "utf8" });
  expect(output.trim()).toBe("false");
});

test("a CommonJS server reads a Tiptap document with its own copy of Yjs", { timeout: 120_000 }, () => {
  const program = `
    const { documentJSON } = require("remuda/tiptap");
    const { StarterKit } = require("@tiptap/starter-kit");
    const Y = require("yjs");
    const [doc, heading] = [new Y.Doc(), new Y.XmlElement("heading")];
    doc.getXmlFragment("default").push([heading]);
    heading.push([new Y.XmlText("Plan")]);
    console.log(JSON.stringify(documentJSON(doc, [StarterKit])));`;
  const output = execFileSync(process.execPath, ["--input-type=commonjs", "--eval", program], { encoding: "utf8" });
  expect(JSON.parse(output).content).toMatchObject([{ type: "heading", content: [{ text: "Plan" }] }]);
});
