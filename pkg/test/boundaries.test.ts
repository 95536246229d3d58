/** The rules of `pkg/src` that an import check cannot see. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const SOURCE = new URL("../src/", import.meta.url);
const files = readdirSync(SOURCE, { recursive: true, encoding: "utf8" }).filter((name) => /\.tsx?$/.test(name));

const RULES = [
  {
    rule: "only the storage modules open a database",
    pattern: /new Database\(|openKeyStore\(|withVaultStore|indexedDB\.open\(/,
    example: 'new Database("remuda-notes", "rows")',
    // The journal of a feed's publisher and the owner's state belong to no user.
    allowed:
      /^(keys\/|runtime\/sign-out\/|common\/database|documents\/(database|table)|cbqs\/(page\/session|page\/setup)|watchtower\/journal|platform\/browser\/state)/,
  },
  {
    rule: "only the user's store builds a user's prefix",
    pattern: /JSON\.stringify\(\[[\w.]*database\b|`stream:/,
    example: "JSON.stringify([options.database, user])",
    allowed: /^keys\/(user-store|member-vault)/,
  },
  {
    rule: 'only `isDurable` tests for "memory"',
    pattern: /[!=]==? "memory"|"memory" [!=]==?|case "memory"/,
    example: 'storage !== "memory"',
    allowed: /^keys\/user-store/,
  },
  {
    rule: "no feature asks whether its storage is durable",
    pattern: /\bisDurable\(\w|store\??\.isDurable|\bisDurable\b[\w, ]*\} = /,
    example: "const tabs = store.isDurable ? new BroadcastChannel(name) : null;",
    // These choose the storage, the keys and the worker's role, or report that choice.
    allowed:
      /^(keys\/user-store|documents\/|runtime\/|node\/|streaming\/|access\/(start\/connect|start\/device-keys|start\/opener|start\/start)\.|client\/api|cbqs\/(page\/remuda|worker\/service))/,
  },
  {
    rule: "a feature uses `session` and `port`, not the client's `setup` and `worker`",
    pattern:
      /(?<!options|given|access|each)\??\.(setup|worker)\b(?!\.[jt]s)|\b(setup|worker)\b[\w, ]*\}(: Remuda| = [\w.#]*(emuda|lient)\b)/,
    example: "const { status, worker } = this.remuda;",
    // These are the facades themselves.
    allowed: /^(cbqs\/(page\/remuda|page\/requests|page\/subscription)|streaming\/mls\/client)\.ts/,
  },
  {
    rule: "only `unsent/` looks for unsent edits in localStorage",
    pattern: /\/(rescued-edits|document-rows)\.js"/,
    example: 'import { rescued } from "../documents/rescued-edits.js";',
    // The safety net writes them. A sign-out deletes them without a list.
    allowed: /^(unsent\/|documents\/(rescue|table)|yjs\/safety-net|runtime\/sign-out\/)/,
  },
  {
    rule: "only `unsent/` looks for held rows",
    pattern: /(read|lanesWith|keys|values)\([^)]*"disputed"|kind [!=]== "disputed"/,
    example: 'await store.read(lane, "disputed")',
    // An unconfirmed page shows its own.
    allowed: /^(unsent\/|documents\/row-store)/,
  },
  {
    rule: "the flags of a stored edit are read as its `origin`",
    pattern: /\b(isPainted|isCarried)\b/,
    example: "rows.filter((row) => !row.isPainted)",
    allowed: /^documents\/row-store/,
  },
  {
    rule: "no feature halts a client, or changes its grant",
    pattern: /(remuda|client)\??\.(halt|shareAccess|suspend|resume)\(|session\.(grant|facts) = /,
    example: "await this.remuda.halt(error);",
    allowed:
      /^(access\/(start\/start|membership\/renewal)|admin\/owner\/owner|cbqs\/(page\/remuda|page\/deletion)|runtime\/page-life)\.ts/,
  },
  {
    rule: "only the modules of coverage make a proof mark, or call content proven",
    pattern: /\bPROVEN\b|\bunproven: null|\bisUnprovable: false|(return|=>|[^=!]=|[?:]) "proven"(?! \|)/,
    example: 'completeness: hasGap ? "expired" : "proven",',
    allowed: /^documents\/(coverage|proof-mark)\.ts/,
  },
  {
    rule: "Rust decodes the objects that the provider has signed",
    pattern: /\b(claim|receipt|proof|step|event)\??\.(slice|subarray|indexOf|buffer)\b|\bitem\.payload\.\w+\([1-9]/,
    example: "claim.indexOf(lane, 442)",
    // Its steps are ProseMirror's.
    allowed: /^tiptap\/steps\.ts/,
  },
  {
    rule: "Rust decodes grants",
    pattern: /[gG]rant\??\.(slice|subarray|indexOf|buffer)\b/,
    example: "answer.grant.slice(82, 226)",
    // These read the page's own grant without a worker, and judge nothing.
    allowed: /^(access\/own-grant|cbqs\/page\/access)\.ts/,
  },
  {
    rule: "no part of a document assigns a field of another",
    pattern:
      /\b(document|link|hub|stream|state|history|replica|coverage|publisher|sender|edits|journal|outbox)\.\w+( \S{0,2}(?<![=!<>])= |\+\+|--)/,
    example: "document.history.proofWaiters += 1;",
    allowed: /^(?!yjs\/)/,
  },
  {
    rule: "nothing replaces a method of a live object",
    pattern:
      /\b(\w+)\.(\w+)\.bind\(\1\)[\s\S]*\b\1\.\2 = |\b(remuda|port|worker|client|service)\.(?!on)\w+ = (async )?(\([^()]*\)|\w+) =>/,
    example: "remuda.createLane = async (lane) => create(lane);",
    // The test kit stands in for `fetch`.
    allowed: /^testing\/network\.ts/,
  },
  {
    rule: "no regular expression matches an error code: use the remedy, or `hasCode`",
    pattern: /\.test\([^;{]*?\bcode\b[^;{(]*\)|\bcode\??\.match\(/,
    example: "/no-key/.test(RemudaError.from(thrown).code)",
  },
  {
    rule: "a page imports only types from the client's worker",
    pattern: /^(import|export) (?!type )[^;]*"[./]+(cbqs\/)?worker\//m,
    example: 'import { StreamService } from "../worker/service.js";',
    // These start the worker.
    allowed: /^(worker|client\/node-thread)\.ts/,
  },
  {
    rule: "the client's worker imports only types from its page",
    pattern: /^(import|export) (?!type )[^;]*"[./]+(page|messages)\//m,
    example: 'import { Remuda } from "../page/remuda.js";',
    allowed: /^(?!cbqs\/)|^cbqs\/(page|messages)\//,
  },
  {
    rule: "no call of a page downloads a script",
    // `connect` loads the first two, and each `lateModule`. No call waits for `forget.js`, and the next start repeats its work after a failure.
    pattern:
      /(?<!lateModule\(\(\) => |typeof )\bimport\((?!\)|"\.\/follow\.js"|"[./]+generated\/client\/remuda_client\.js"|"\.\/forget\.js")/,
    example: 'await import("./messages.js")',
    allowed: /^(cli|node|platform\/node|testing)\//,
  },
];

test.each(RULES)("$rule", ({ pattern, example, allowed }) => {
  expect(example).toMatch(pattern);
  const breaks = (name) => !allowed?.test(name) && pattern.test(readFileSync(new URL(name, SOURCE), "utf8"));
  expect(files.filter(breaks)).toEqual([]);
});
