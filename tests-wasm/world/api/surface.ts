/** The calls and options that histories must play, taken from the package's API report. */
import { execFileSync } from "node:child_process";
import { PACKAGE } from "../support/scripts.js";

/** The entry points of streams, documents, files, exports and the owner. The group is a name of `Imports`. */
const ENTRY = String.raw`(?:remuda/(?:yjs/)?)?(remuda|admin|yjs|keeper|files|inspect|pack|presence)(?:\(node\))?`;
const FUNCTION = new RegExp(String.raw`^typeof ${ENTRY}#(\w+) takes `);
const METHOD = new RegExp(String.raw`^${ENTRY}#(\w+)\.(\w+) takes `);
const ADMISSION = /^remuda\/admin#(Admission\.\w+):/;
/** The application implements these types, and the package calls them. */
const CALLBACKS = /(Options|Events|Store|Signer|Pool)$/;
/** Beside the fields of an admission, these options change who may read or write. */
const OPTIONS = [
  ...["token", "credentials", "user", "unconfirmed", "onDisputed", "offline"].map((it) => `remuda.connect({ ${it} })`),
  ...["encrypted", "authors"].map((it) => `admin.streamSet({ ${it} })`),
  ...["remove", "admitNew"].map((it) => `admin.recoverTenants({ ${it} })`),
  "admin.accessHandler({ origins })",
];
/** These options decide which data is kept, sent or disclosed. */
const DATA_OPTIONS = [
  "Remuda.close({ discard })",
  ...["messageId", "expiresAtMs"].map((it) => `Messages.append({ ${it} })`),
  ...["after", "through"].map((it) => `Remuda.messages({ ${it} })`),
  ...["from", "to", "after"].map((it) => `inspect.exportEntries({ ${it} })`),
  ...["encrypted", "authors"].map((it) => `admin.moveDocument({ ${it} })`),
  "admin.deleteStream({ name })",
  "Remuda.createGroup({ start })",
  "Remuda.createGroup({ recordDeadlineMs })",
  "StreamAdmin.confirmMembers({ movedFrom })",
  "streaming.openTopics({ movedFrom })",
];

export interface Surface {
  /** As in `files.putFile`, `Remuda.append`, `Admission.history` and `remuda.connect({ user })`. */
  names: Set<string>;
  /** By type. */
  methods: Map<string, Set<string>>;
}

export function readSurface(): Surface {
  const options = { cwd: PACKAGE, encoding: "utf8", maxBuffer: 1 << 26 } as const;
  const names = new Set([...OPTIONS, ...DATA_OPTIONS]);
  const methods = new Map<string, Set<string>>();
  for (const fact of execFileSync(process.execPath, ["scripts/api-report.mjs"], options).split("\n")) {
    const [, entry, name] = FUNCTION.exec(fact) ?? [];
    if (name) names.add(`${entry}.${name}`);
    const [, field] = ADMISSION.exec(fact) ?? [];
    if (field) names.add(field);
    const [, , type, method] = METHOD.exec(fact) ?? [];
    if (!type || CALLBACKS.test(type)) continue;
    names.add(`${type}.${method}`);
    methods.set(type, (methods.get(type) ?? new Set<string>()).add(method));
  }
  return { names, methods };
}
