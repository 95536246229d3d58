/** The owner's line of keys, as the page and the commands get it. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parseKeyArguments } from "../bin/key-arguments.mjs";
import { hasKeyLine, parseKeyLine, restoreKeyArguments } from "../src/inspect/key-line.js";
import { toPublicKey } from "../src/verify/bytes.js";
import { remuda } from "./audit-support.js";

const samplePath = (name: string): string =>
  fileURLToPath(new URL(`../../www/public/export-samples/${name}`, import.meta.url));
const { streamId, providerKey, authority } = JSON.parse(readFileSync(samplePath("keys.json"), "utf8"));
const LINE = `--stream ${streamId} --provider-key ${providerKey} --authority ${authority}`;
const ARGUMENTS = [`--stream=${streamId}`, `--provider-key=${providerKey}`, `--authority=${authority}`];

/** The arguments that a shell makes of `$(cat keys.txt)`. */
const words = (text: string): string[] => text.split(/[ \t\n]+/).filter(Boolean);

function expectRead(text: string): void {
  expect(hasKeyLine(text), text).toBe(true);
  expect(parseKeyLine(text), text).toEqual({ streamId, providerKey, authority });
  for (const args of [words(text), [text]])
    expect(restoreKeyArguments(["a.export", ...args, "."]), text).toEqual(["a.export", ...ARGUMENTS, "."]);
}

test.each([
  ["a byte order mark", `\ufeff${LINE}`],
  ["a byte order mark before its indent", `\ufeff  ${LINE}\r\n`],
  ["the byte order mark of UTF-16, as a shell passes it", `\ufffd\ufffd  ${LINE}\r\n`],
  ["a full stop", `${LINE}.\r\n`],
  ["commas", LINE.replaceAll(" --", ", --")],
  ["a line for each word", LINE.replaceAll(" ", "\r\n")],
  ["the marks of a reply", `> > ${LINE.replaceAll(" ", "\n> > ")}`],
  ["no-break and zero-width spaces", LINE.replaceAll(" ", "\u00a0").replace(/.{20}/g, "$&\u200b")],
  ["dashes and curly quotes", LINE.replaceAll("--", "–").replace(/\w{64}/g, "“$&”")],
  ["lost line breaks", LINE.replaceAll(" --", "--")],
])("a line with %s is read", (_, text) => expectRead(text));

test.each(["\n", "\r\n", "=\r\n", "\r\n> "])("a line is read wherever %j breaks it", (lineBreak) => {
  for (let at = 0; at <= LINE.length; at++) expectRead(LINE.slice(0, at) + lineBreak + LINE.slice(at));
});

test.each([
  [["a.export", ...words(`${LINE} .\n`)], ["a.export"]],
  [[...words(`${LINE} .\r\n`), "a.export"], ["a.export"]],
  [["a.export", `${LINE} .`], ["a.export"]],
  [[...words(LINE), "."], ["."]],
  [[...words(`${LINE} .`), "."], ["."]],
  [["--csv", "a.csv", ...words(LINE), "."], ["."]],
  [
    ["a.export", ".", ...words(LINE)],
    ["a.export", "."],
  ],
])("a lone full stop after the keys is a folder only if no file is named (%#)", (args, files) => {
  const text = { type: "string" } as const;
  const options = { stream: text, "provider-key": text, authority: text, csv: text };
  expect(parseKeyArguments(args, options)).toMatchObject({ values: { authority }, positionals: files });
});

test.each([".\r\n", " .\r\n"])("the command reads a mailed line that ends with %j", async (end) => {
  const mailed = `\ufeff  ${LINE.replace(/.{72}/g, "$&\r\n")}${end}`;
  const { code, out, err } = await remuda(["audit", samplePath("first-year.export"), ...words(mailed)]);
  expect(code, out + err).toBe(0);
});

test("a key by itself may end a sentence", () => {
  expect(toPublicKey(`\ufeff${providerKey}.\r\n`, "the key")).toBe(providerKey);
});

test.each([
  [[]],
  [["--provider-key", `${providerKey}.pem`, "--authority", `${authority}/key`, "my file.export"]],
  [["--provider-key", providerKey.slice(1), "--stream", `${streamId}0`]],
  [["--key-source", "", "--provider-key", "-", "--key-source", "A call on Monday."]],
])("the arguments %j stay as they are", (args) => {
  expect(restoreKeyArguments(args)).toEqual(args);
});

test.each([
  "  --stream aa --provider-key bb --authority cc\n",
  "Saved “a.export”. Ask without --from.\r\nGive the auditor these keys:\r\n  --stream aa --provider-key\r\nbb --authority cc.",
  "remuda audit a.export --authority='cc' --provider-key=\"bb\" --stream aa --stream aa",
])("%j gives its keys", (text) => {
  expect(parseKeyLine(text)).toEqual({ streamId: "aa", providerKey: "bb", authority: "cc" });
});

test.each([
  ["bb", "no --provider-key"],
  ["--stream aa", "no --provider-key"],
  ["--provider-key bb --authority", "--authority has no value"],
  ["--stream --provider-key bb", "--stream has no value"],
  ["--provider-key bb\n--provider-key dd", "two values"],
])("%j is refused", (text, cause) => {
  expect(() => parseKeyLine(text)).toThrow(cause);
});
