/** A CommonJS program gets the copy of Yjs that it has loaded itself, in whichever way and order. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";

const PACKAGE = 'const { RemudaProvider } = require("remuda/yjs"), { startProvider } = require("remuda/testing/node");';
const LOADS = {
  "require, first": `const Y = require("yjs"); ${PACKAGE}`,
  "require, last": `${PACKAGE} const Y = require("yjs");`,
  "import, first": `const Y = await import("yjs"); ${PACKAGE}`,
  "import, last": `${PACKAGE} const Y = await import("yjs");`,
  "import, beside a library that requires it": `${PACKAGE} require("yjs"); const Y = await import("yjs");`,
};

test.each(Object.entries(LOADS))("%s", { timeout: 120_000 }, (_, load) => {
  const program = `(async () => {
    ${load}
    const provider = await startProvider();
    const open = async () => new RemudaProvider(await require("remuda").connect(provider.url), "note", new Y.Doc());
    const writer = await open();
    writer.doc.getXmlFragment().push([new Y.XmlText("Invoice")]);
    await writer.whenDurable();
    const reader = await open();
    await reader.whenSynced;
    const text = reader.doc.getXmlFragment().get(0);
    console.log(reader instanceof RemudaProvider, text instanceof Y.XmlText, String(text));
    await provider.close();
    process.exit();
  })()`;
  const output = execFileSync(process.execPath, ["--input-type=commonjs", "--eval", program], { encoding: "utf8" });
  expect(output.trim()).toBe("true true Invoice");
});
