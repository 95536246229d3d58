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
    "cbqs/page/ticket.js",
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
  "an earlier page is reversed": ["cbqs/page/pager.js", "if (found.length > 0)", "if (ON) found.reverse(); $&"],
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
    "cbqs/messages/message-loop.js",
    "async loadEarlier(count = 50, { signal } = {}) {",
    "$& if (ON) return [];",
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
  "`signOut` keeps the documents": [
    "runtime/sign-out/finish.js",
    "deleteDocuments(row, plan, stores, profile)]",
    "ON || $&",
  ],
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
    "cbqs/page/consume.js",
    "let retryMs = 0;",
    "$& if (ON) await delivery.ack().catch(report);",
  ],
  "`restoreDocument` does nothing": [
    "admin/keeper/restore-document.js",
    /export function restoreDocument\([^)]*\) \{/,
    "$& if (ON) return Promise.resolve({});",
  ],
  "a carried append repeats": [
    "unsent/appends.js",
    "hold.page ? actionOf(hold.page) :",
    '$& hold.reason === "uncertain" && ON ? "release" :',
  ],
  '"Saved" shows over moved edits': [
    "unsent/edits.js",
    "export function shareEdits(remuda, lane, rows) {",
    "$& if (ON) return;",
  ],
  "a dismissed offline append is sent": [
    "worker.js",
    /async dismiss\(\w+,\w+\)\{(?=let\[)/,
    `$& const [held] = await this.client.outbox(arguments[0] - 1n, 1);
    const failure = { code: "outbox/withdrawn", remedy: "surface", meaning: "" };
    if (held?.hold && ON) return this.appends.decided([{ ...held, type: "append", state: "failed", failure }]), "gone";`,
  ],
  "`list()` keeps the entries that it has replaced": [
    "cbqs/messages/list-contents.js",
    "view.dropped + view.kept",
    "ON ? undefined : $&",
  ],
  "a second tab's append never wakes the leader": [
    "worker.js",
    /this\.#\w+\.broadcast\(\{type:`enqueued`\}\)/,
    "(ON||$&)",
  ],
  "`documentHeads` misses edits": ["yjs/heads.js", /(?<=\{)last(?=\}\$\{expired)/, "ON ? snapshot : last"],
  "large edits are not sent again after a crash": [
    "yjs/history.js",
    "place <= this.seen || place < placeKey(epoch, 0)",
    "($&) && !ON",
  ],
  "a 401 halts the client": ["access/membership/renewal.js", 'error.reason === "forbidden"', "($& || ON)"],
  "`history: false` gives old keys": [
    "admin/members/access.js",
    "const device = history ?",
    "const device = history || ON ?",
  ],
  "queued files do not move to a successor": ["unsent/carry.js", "const lane = isName(old)", "if (ON) return; $&"],
  "an uploader cannot delete a copied file": [
    "admin/copies/copy-files.js",
    "members.get(file.member) ?? file.member",
    "ON ? file.member : $&",
  ],
  "`editDocument` resolves before its change is durable": [
    "admin/keeper/edit-document.js",
    "provider.whenDurable()",
    "ON ? provider.whenStored() : $&",
  ],
  "disowned changes are sent": [
    "access/membership/settler.js",
    "isAsked && isOwn === true",
    "ON ? isAsked && isDecided : $&",
  ],
  "`messages().append` drops its options": [
    "cbqs/messages/messages.js",
    "remuda.append({ ...record, lane, payload",
    "remuda.append({ ...(ON ? {} : record), lane, payload",
  ],
  "`discardEdits()` does not reach other tabs": ["yjs/discard.js", "tabs?.postMessage(lane);", "ON || $&"],
  "verified text does not move to a successor": [
    "unsent/carry.js",
    "verified.map((update) => edit(update, carried))",
    "(ON ? [] : $&)",
  ],
  "a reader that resumes gets its pages in the wrong order": [
    "cbqs/page/pager.js",
    "const items = await this.#receive(key, page);",
    "$& if (ON && plan.position) items.reverse();",
  ],
  "a received file is not cached": [
    "files/chunk-source.js",
    "const cached = new CachedFile(local, file, cache",
    "$& ?? !ON",
  ],
  "`countUnsent` misses an unconfirmed page's edits": [
    "unsent/edits.js",
    "KINDS.includes(kind)",
    '$& && !(ON && kind === "disputed")',
  ],
  "a successor forgets who was removed": [
    "admin/streams/hand-over.js",
    "await handover.configure(old);",
    "$& if (ON) decisions.members = new Map([...decisions.members].map(([user]) => [user, 0]));",
  ],
  "a migration drops the settings from `configure`": [
    "admin/streams/succession.js",
    "source.deliveryClass === target.deliveryClass",
    "($&) !== ON",
  ],
  "an export ignores `to`": ["inspect/export/selection.js", "toMs: endMs,", "toMs: ON ? undefined : endMs,"],
  "a demotion in `authorize` revokes nothing": [
    "admin/endpoint/access-handler.js",
    "async function withdrawReduced({ owner }, token, admission) {",
    "$& if (ON) return;",
  ],
  "a listener that throws stops its document": [
    "yjs/listeners.js",
    "if (guarded.has(doc))",
    "if (guarded.has(doc) || ON)",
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
