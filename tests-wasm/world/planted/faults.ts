/**
 * Faults that the generated histories must catch. Each is an edit of the built package, which the world makes while it
 * bundles. `ON` stands for the fault's switch, and `$&` for the original text.
 */
export const FAULTS: Record<string, [file: string, original: string | RegExp, planted: string]> = {
  "a deleted stream's clients never halt": [
    "admin/endpoint/access-handler.js",
    "if (isDeletion(error))",
    "if (isDeletion(error) && !ON)",
  ],
  '"Saved" ignores other tabs': [
    "yjs/edits.js",
    'source === "own" || source === "tab");',
    'source === "own" || (source === "tab" && !ON));',
  ],
  "`ticket.durable` resolves at the provisional answer": [
    "cbqs/ticket.js",
    "if (record?.durable) {",
    "if (record && ON) this.#durable.resolve(record); $&",
  ],
  "`whenStored()` resolves before the write": [
    "yjs/document.js",
    "this.edits.own.every(({ row }) => this.link?.journal.has(row))",
    "(ON || $&)",
  ],
  "a removal keeps the data key": [
    "admin/members/revocation.js",
    "const key = keepsKey ? NONE",
    "const key = keepsKey || ON ? NONE",
  ],
  "an earlier page is reversed": [
    "cbqs/pager.js",
    "item: 1n - item.item })).reverse());",
    'item: 1n - item.item }))[ON ? "slice" : "reverse"]());',
  ],
  "a copy drops every file": [
    "admin/copies/copy-files.js",
    "if (files.length === 0 || !to)",
    "if (files.length === 0 || !to || ON)",
  ],
  "the endpoint admits a removed member": [
    "admin/state/members.js",
    "if (member?.isRemoved)",
    "if (member?.isRemoved && !ON)",
  ],
  "`loadEarlier` returns nothing": [
    "cbqs/messages.js",
    "return (count = 50, { signal } = {}) => {",
    "$& if (ON) return Promise.resolve([]);",
  ],
  "`whenProven()` hangs": [
    "yjs/provider.js",
    "async whenProven(options = {}) {",
    "$& if (ON) return new Promise(() => {});",
  ],
  "`whenArchived()` hangs": [
    "yjs/provider.js",
    "async whenArchived(options = {}) {",
    "$& if (ON) return new Promise(() => {});",
  ],
  "every upload fails": [
    "files/upload.js",
    "export async function putFile(remuda, data, options) {",
    '$& if (ON) throw Object.assign(new Error("no"), { code: "client/file-unsupported" });',
  ],
  "`signOut` keeps the documents": ["access/sign-out.js", "await deleteDocuments(store);", "if (!ON) $&"],
  "Yjs deletions are lost": [
    "yjs/updates.js",
    "for (const [client, ranges] of ds.clients) {",
    "$& if (ON) return true;",
  ],
  "`revokeGrants()` does nothing": [
    "admin/streams/stream.js",
    "revokeGrants(options = {}) {",
    "$& if (ON) return Promise.resolve();",
  ],
  "a job is acknowledged before its handler": [
    "cbqs/consume.js",
    "let retryMs = 0;",
    "$& if (ON) await delivery.ack().catch(report);",
  ],
  "`restoreDocument` does nothing": [
    "admin/keeper/restore-document.js",
    /export function restoreDocument\([^)]*\) \{/,
    "$& if (ON) return Promise.resolve({});",
  ],
  "a carried append repeats": [
    "access/find-copies.js",
    "if (hasCode(error, BAD_ANSWERS))",
    'if (error.code === "client/range-read" && ON) return []; $&',
  ],
  '"Saved" shows over moved edits': [
    "access/held-rows.js",
    "export function shareEdits(remuda, lane, rows) {",
    "$& if (ON) return;",
  ],
};

/** The switches of all worlds in this process. `reached` has the faults whose code has run. */
export const switches = {
  on: undefined as string | undefined,
  reached: new Set<string>(),
  isOn(name: string): boolean {
    this.reached.add(name);
    return name === this.on;
  },
};

/** Returns a module of the built package with its faults, each behind `__switches`. */
export function plant(code: string, path: string): string {
  let result = code;
  for (const [name, [file, original, planted]] of Object.entries(FAULTS)) {
    if (!path.endsWith(`/dist/${file}`)) continue;
    const places = result.split(original).length - 1;
    if (places !== 1)
      throw new Error(`The fault "${name}" fits ${places} places of ${file}. Adapt it in planted/faults.ts.`);
    result = result.replace(original, planted.replace("ON", `__switches.isOn(${JSON.stringify(name)})`));
  }
  return result;
}
