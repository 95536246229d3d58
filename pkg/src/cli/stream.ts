/// <reference types="node" />
import { parseArgs } from "node:util";
import { each } from "../admin/base/each.js";
import { nullIfLost } from "../admin/base/error.js";
import { checkOwnerKeys } from "../admin/base/keys.js";
import { type ErasedAuthor, neverAuthor } from "../admin/owner/erase-author.js";
import { readGap } from "../admin/owner/expiry.js";
import { isClosed, requireCurrent } from "../admin/state/generation.js";
import { mayHaveAdmitted } from "../admin/state/members.js";
import { unknownStream } from "../admin/state/standing.js";
import { isBlank, StateFile } from "../admin/state/state.js";
import type { ConfigChanges, DocumentName, LocateOptions, StreamAdmin, StreamClass, StreamUsage } from "../admin.js";
import {
  createStream,
  deleteStream,
  listStreams,
  listTenants,
  openStream,
  readStream,
  readUsage,
  withNewAdminKey,
} from "../admin.js";
import { invalid, isName, toU64 } from "../common/arguments.js";
import { stateStore } from "../platform/node/state.js";
import { requireState } from "../platform/node/state-record.js";
import { backUp, verify } from "./backup.js";
import { backUpOwner } from "./backup-files.js";
import { copyState } from "./copy-state.js";
import { changeKeyFile } from "./key-file.js";
import {
  hasKeyFile,
  OWNER_OPTIONS,
  OWNER_USAGE,
  type OwnerValues,
  ownerOptions,
  printJson,
  providerOf,
  readOwner,
  report,
  tenantsById,
  withOwnerFiles,
} from "./owner.js";
import { recover, recoverAll } from "./recover.js";

export const USAGE = `remuda stream ACTION ... [OPTIONS]
  Manages a stream. At a terminal, each action confirms in a sentence. In a pipe or with --json, it prints JSON.
  show always prints the stream's record and members as JSON. NAME may also be a stream id.
  For configure and rotate-admin-key, --all in place of NAME stands for every active tenant.

  create NAME [--class fast|standard] [--no-encrypted] [--no-authors] [--set FIELD=NUMBER]...
                        a new stream is encrypted, has verified authors and keeps its records; an existing one stays as it is
                        --authors: adds authors to an existing stream; --encrypted: fails unless the stream is encrypted
  list [ID]             the tenants in the state and their stream ids, or the tenant of one id
  show NAME
  configure NAME --set FIELD=NUMBER...
  add-member NAME USER
  remove-member NAME USER [--force]
                        fails for a user whom the stream has never admitted; --force refuses that user in advance
  confirm-members NAME USER... --yes [--admit-new] [--document DOCUMENT [--moved-from ID]... | --never-moved]
                        replaces a lost or outdated member list; later users need add-member, unless --admit-new is given
                        --document: any stored document, which shows that the documents will open
                        --moved-from: each stream that the tenant had before its last migration, oldest first
                        --never-moved: your word that the tenant has had no migration, if you know no document's name
  revoke NAME           voids every grant and rotates the data key
  summarize (NAME | --all)
                        signs a summary of the whole past, so that old lanes open quickly, and hides old edits from members
  close NAME --yes      cannot be undone
  usage [NAME]          the stored bytes of one stream, or of all
  backup [--without-state]
                        copies all streams and the state into the provider's --backups folder, without the key file;
                        exits 1 if it skipped a stream, or if the state is missing or outdated
                        --without-state: copies only the streams, for an operator who is not their owner
  restore BACKUP (--data FOLDER | --database URL --key-file FILE) (--yes | --dry-run) [--remove USER]... [--admit-new]
                        with the provider stopped, puts its data back, chooses each tenant's state, and recovers
                        every tenant; exits 1 and names the next command if one is not usable
                        --dry-run: prints the steps, and changes nothing
                        --prefer-backup: takes the backup's state where the facts do not decide
                        --undelete NAME: restores this deleted tenant too, if the backup has its data; may be repeated
                        --force: accepts little disk space, or an outdated state for a backup that has none
  accept-gap NAME [FLOOR] [--yes]
                        shows the records that the provider has removed; --yes accepts their loss for all readers
  backup-owner FOLDER   copies the key file and the state into a new, private folder there; exits 1 without the state
  verify-backup FOLDER [--without-state] [--entry KEY]
                        checks every file of either kind of backup; exits 1 if one is damaged, missing or not listed,
                        or if the backup lacks a stream or the owner's state
                        --without-state: accepts a backup that has no state
                        --entry: prints an application's own entry of its state
  recover NAME [--remove USER]... [--add USER]... [--admit-new] [--authors] [--lost [--force]] [--yes | --dry-run]
                        after a restore, moves the team to a new stream with new keys; it first shows the members
                        --lost: the stream is gone, and --node may be a new provider; after a failure, run it again
                        --force: gives up a stream that still exists; --authors: for a stream that the state lacks
                        --admit-new: --remove names every removed user, so an outdated state may admit others
                        --dry-run: counts what would be copied, and changes nothing
  recover --all [--remove USER]... [--admit-new] [--lost [--force]] [--yes | --dry-run]
                        recovers every tenant, finds the lost ones, and deletes deleted ones again; exits 1 if one fails
                        --lost: --node is a new provider
  delete NAME --yes     deletes the files of all the name's streams; the name cannot be used again
                        --force: also while the streams of earlier keys exist
  delete-document NAME DOCUMENT --yes [--lane]
                        erases its edits, snapshots and files
  erase NAME POSITION... --yes [--files]
                        erases messages with their edits and reactions; every proof stays valid, and an audit reports them
                        --files: also the files that their authors have attached
  erase-author (NAME | --all) USER --yes
                        erases every record and file of that user, and names what stays; remove the member first
  restore-document NAME DOCUMENT [--lane]
                        reopens it and merges its kept history; exits 1 if content may be lost; needs the package yjs
                        with --lane, DOCUMENT is the id of its lane, or the start of that id
  copy-state FOLDER     copies a state folder into --state, such as a PostgreSQL URL; stop your servers first
  new-admin-key         adds a new admin key to the key file; restart your servers next
  rotate-admin-key NAME [--now]
                        switches the stream to that key and voids every grant; --now does not check snapshots first

${OWNER_USAGE}`;

const OPTIONS = {
  ...OWNER_OPTIONS,
  class: { type: "string" },
  encrypted: { type: "boolean" },
  "no-encrypted": { type: "boolean" },
  authors: { type: "boolean" },
  "no-authors": { type: "boolean" },
  set: { type: "string", multiple: true },
  yes: { type: "boolean" },
  all: { type: "boolean" },
  json: { type: "boolean" },
  lane: { type: "boolean" },
  now: { type: "boolean" },
  files: { type: "boolean" },
  "admit-new": { type: "boolean" },
  lost: { type: "boolean" },
  force: { type: "boolean" },
  "prefer-backup": { type: "boolean" },
  document: { type: "string" },
  "moved-from": { type: "string", multiple: true },
  "never-moved": { type: "boolean" },
  "without-state": { type: "boolean" },
  entry: { type: "string" },
  data: { type: "string" },
  database: { type: "string" },
  "key-file": { type: "string" },
  "dry-run": { type: "boolean" },
  add: { type: "string", multiple: true },
  remove: { type: "string", multiple: true },
  undelete: { type: "string", multiple: true },
} as const;

/** The exit code of an action that ran to its end, but could not cover everything. */
const INCOMPLETE = 1;
const PARALLEL_CHANGES = 2;

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>["values"] & OwnerValues;

interface Action {
  /** The numbers of arguments that it accepts. */
  counts: number[] | "one or more";
  /** The options that it takes, beside the shared ones. */
  options?: (keyof Values)[];
  /** Why it needs `--yes`. */
  warning?: string;
  /** Runs in place of `run` with `--all`, which stands for the first argument. */
  runAll?(values: Values, ...args: string[]): Promise<number>;
  /** The number of arguments of `runAll`. Defaults to none. */
  allCount?: number;
  /** Resolves to the exit code. */
  run(values: Values, ...args: string[]): Promise<number>;
}

const ACTIONS: Record<string, Action> = {
  create: { counts: [1], options: ["class", "encrypted", "no-encrypted", "authors", "no-authors", "set"], run: create },
  list: {
    counts: [0, 1],
    async run(values, streamId?: string) {
      const owner = await readOwner(values);
      requireState({ keys: checkOwnerKeys(owner.keys), state: owner.state });
      const tenants = await listTenants({ ...owner, ...(streamId && { streamId }) });
      if (streamId && tenants.length === 0) throw invalid("ID", "a stream that --state has a name for", streamId);
      const lines = tenants.map(({ name, status, streamId }) => `${streamId} ${status.padEnd(9)} ${quoted(name)}`);
      return report(values, tenants, lines.join("\n") || "The state has no tenant of these keys.");
    },
  },
  show: { counts: [1], run: show },
  configure: {
    counts: [1],
    options: ["set"],
    run(values, name) {
      const config = configOf(values);
      return change(values, name, (admin) => admin.configure(config), "has the new configuration");
    },
    runAll(values) {
      const config = configOf(values);
      return changeAll(values, (admin) => admin.configure(config));
    },
  },
  "add-member": {
    counts: [2],
    run: (values, name, user) => change(values, name, (it) => it.addMember({ user }), `now admits ${quoted(user)}`),
  },
  "remove-member": {
    counts: [2],
    options: ["force"],
    run: (values, name, user) =>
      change(values, name, (it) => it.removeMember(user, { force: values.force }), `now refuses ${quoted(user)}`),
  },
  "confirm-members": {
    counts: "one or more",
    options: ["yes", "admit-new", "document", "moved-from", "never-moved"],
    warning: "This admits exactly the listed users, and removes every other member.",
    async run(values, name, ...users) {
      const admin = await openStream(await ownerOptions(values, name));
      const { "admit-new": admitNew = false, "never-moved": hasNeverMoved, document } = values;
      if (hasNeverMoved && values["moved-from"]) throw new Error("Pass --moved-from or --never-moved, not both.");
      const movedFrom = hasNeverMoved ? [] : values["moved-from"];
      await admin.confirmMembers(users, { admitNew, document, movedFrom });
      return confirm(values, name, admin, `has ${users.length} confirmed members`);
    },
  },
  revoke: {
    counts: [1],
    run: (values, name) => change(values, name, (admin) => admin.revokeGrants(), "accepts no earlier grant"),
  },
  summarize: {
    counts: [1],
    run: (values, name) => change(values, name, summarize, "has a current summary"),
    runAll: (values) => changeAll(values, summarize),
  },
  close: {
    counts: [1],
    options: ["yes"],
    warning: "Nobody can read a closed stream, and it cannot be reopened.",
    run: (values, name) => change(values, name, (admin) => admin.closeStream(), "is closed"),
  },
  usage: {
    counts: [0, 1],
    async run(values, name?: string) {
      const one = name === undefined ? undefined : await readUsage(await locate(values, name));
      const tenants = await tenantsById(values, one?.streamId);
      const all = (one ? [one] : await listStreams(providerOf(values))).map((usage) => ({
        name: tenants.get(usage.streamId)?.name,
        ...usage,
      }));
      return report(values, one ? all[0] : all, all.map(describeUsage).join("\n") || "The provider has no streams.");
    },
  },
  backup: { counts: [0], options: ["without-state"], run: async (values) => ((await backUp(values)) ? 0 : INCOMPLETE) },
  restore: {
    counts: [1],
    options: [
      "yes",
      "dry-run",
      "prefer-backup",
      "force",
      "data",
      "database",
      "key-file",
      "remove",
      "undelete",
      "admit-new",
    ],
    warning: "This takes every tenant back to the time of the backup.",
    run: async (values, backup) =>
      (await (await import("./restore.js")).restoreBackup(values, backup)) ? 0 : INCOMPLETE,
  },
  "accept-gap": { counts: [1, 2], options: ["yes"], run: acceptGap },
  "backup-owner": {
    counts: [1],
    async run(values, folder) {
      const backup = await backUpOwner(folder, values.keys, values.state);
      const copied = backup.states > 0 ? "The keys and the state" : "Only the keys";
      report(values, backup, `${copied} are copied to ${quoted(backup.folder)}.`);
      return backup.states > 0 ? 0 : INCOMPLETE;
    },
  },
  "verify-backup": {
    counts: [1],
    options: ["entry", "without-state"],
    run: async (values, folder) => ((await verify(values, folder)) ? 0 : INCOMPLETE),
  },
  recover: {
    counts: [1],
    options: ["yes", "lost", "force", "dry-run", "add", "remove", "admit-new", "authors"],
    run: recover,
    runAll: async (values) => ((await recoverAll(values)) ? 0 : INCOMPLETE),
  },
  delete: {
    counts: [1],
    options: ["yes", "force"],
    warning: "This deletes every record and document of the stream, and its name cannot be used again.",
    async run(values, name) {
      const stream = await locate(values, name);
      if (isName(name) && !values.force) await requireNoOldStreams(values, name);
      await deleteStream(stream);
      const tenants = isName(name) ? await listTenants({ ...(await readOwner(values)), only: name }) : [];
      const live = tenants.find((tenant) => tenant.status !== "deleted");
      if (!live) return report(values, { deleted: name }, `The stream ${quoted(name)} is deleted.`);
      console.error(`A migration has moved this name to ${live.streamId}, which is ${live.status} and not deleted.`);
      return report(values, { deleted: name }, `The old streams of ${quoted(name)} are deleted.`);
    },
  },
  "delete-document": {
    counts: [2],
    options: ["yes", "lane", "now"],
    warning: "This deletes the document with its history, and its name cannot be used again.",
    async run(values, name, document) {
      const admin = await open(values, name);
      const deleted = await admin.deleteDocument(documentOf(values, document));
      return report(values, deleted, `The document ${quoted(document)} is deleted. ${describeRemains(deleted)}`);
    },
  },
  erase: {
    counts: "one or more",
    options: ["yes", "files"],
    warning: "This erases the messages for good.",
    async run(values, name, ...positions) {
      if (positions.length === 0) throw new Error("Name the position of at least one message.");
      const erased = await (await open(values, name)).erase(positions, { files: values.files ?? false });
      const counts = `Messages erased: ${erased.messages}.${values.files ? ` Files erased: ${erased.files.length}.` : ""}`;
      if (erased.related === null) console.error("Their edits and reactions stay until the stream is recovered.");
      const cause = values.files ? "because other members have uploaded them" : "unless you repeat this with --files";
      if (erased.keptFiles.length > 0) console.error(`These files stay, ${cause}: ${erased.keptFiles.join(", ")}`);
      return report(values, erased, `${counts} ${describeRemains(erased)}`);
    },
  },
  "erase-author": {
    counts: [2],
    allCount: 1,
    options: ["yes"],
    warning: "This erases the user's records and files for good.",
    async run(values, name, user) {
      const erased = await (await open(values, name)).eraseAuthor(user);
      return report(values, erased, `${describeAuthor(erased)} ${describeRemains(erased)}`);
    },
    runAll: eraseAuthorInAll,
  },
  "restore-document": { counts: [2], options: ["lane"], run: restore },
  "copy-state": {
    counts: [1],
    async run(values, folder) {
      const copied = await copyState(folder, values.state);
      return report(values, { copied }, `The state is copied. Entries written: ${copied}.`);
    },
  },
  "new-admin-key": {
    counts: [0],
    async run(values) {
      const { keys } = values;
      await changeKeyFile(keys, withNewAdminKey);
      console.error(
        "Back up the key file and restart your servers with it. Then run `rotate-admin-key` on each stream.",
      );
      return report(values, { keys }, `The file ${quoted(keys)} has a new admin key.`);
    },
  },
  "rotate-admin-key": {
    counts: [1],
    options: ["now"],
    async run(values, name) {
      const rotation = await (await open(values, name)).rotateAdminKey({ now: values.now ?? false });
      const outcome = rotation.isChanged ? "now has" : "already had";
      return report(values, rotation, `The stream ${quoted(name)} ${outcome} the admin key ${rotation.adminKey}.`);
    },
    runAll: (values) => changeAll(values, (admin) => admin.rotateAdminKey({ now: values.now ?? false })),
  },
};

export async function run(args: string[]): Promise<number> {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const [name = "", ...rest] = positionals;
  const action = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
  const isComplete = action?.counts === "one or more" ? rest.length > 0 : action?.counts.includes(rest.length);
  const runAll = values.all ? action?.runAll : undefined;
  if (!action || !(runAll ? rest.length === (action.allCount ?? 0) : isComplete)) throw new Error(`usage: ${USAGE}`);
  const stray = Object.keys(values).find(
    (option) => !(option in OWNER_OPTIONS) && !["json", runAll && "all", ...(action.options ?? [])].includes(option),
  );
  if (stray) throw new Error(`--${stray} does not apply to \`${name}\`.`);
  if (action.warning && !values.yes && !values["dry-run"]) throw new Error(`${action.warning} Add --yes.`);
  const complete = await withOwnerFiles(values);
  return runAll ? runAll(complete, ...rest) : action.run(complete, ...rest);
}

function describeRemains({ goneAtMs }: { goneAtMs: number }): string {
  if (goneAtMs === Infinity)
    return "Nobody can read it any more, but PostgreSQL's files still have it. `VACUUM FULL remuda_rows` removes it from the table, and blocks every stream meanwhile.";
  return `The provider's data folder has no remains from ${new Date(goneAtMs).toJSON()} on.`;
}

function describeAuthor(erased: ErasedAuthor): string {
  const { records, related, files, keptDocuments, keptFiles, unattributed, hasGap } = erased;
  const sentences = [
    `Records erased: ${records + related}. Files erased: ${files.length}.`,
    keptDocuments.length > 0 && `The user's edits stay in the documents ${keptDocuments.join(", ")}.`,
    keptFiles.length > 0 && `These files of other members stay: ${keptFiles.join(", ")}.`,
    unattributed > 0 && `Records without a known author stay: ${unattributed}.`,
    hasGap && "Devices and documents can still have the content of expired records.",
  ];
  return sentences.filter(Boolean).join(" ");
}

/** It also reaches the tenants that no stream set has opened. */
async function eraseAuthorInAll(values: Values, user: string): Promise<number> {
  const erased = new Map<string, ErasedAuthor>();
  const keptTenants: string[] = [];
  const all = await listTenants(await readOwner(values));
  const stored = all.filter(({ status }) => status !== "deleted" && status !== "moved");
  await each(stored, PARALLEL_CHANGES, async ({ name, streamId, status }) => {
    const state = await new StateFile(stateStore(values.state), streamId).load();
    if (!mayHaveAdmitted(state, user)) return;
    if (status === "closed" || !state.authors) keptTenants.push(name);
    else erased.set(name, await (await openCurrent({ name }, values)).eraseAuthor(user));
  });
  if (erased.size + keptTenants.length === 0) throw neverAuthor(user);
  const lines = [
    ...[...erased].map(([name, result]) => `${quoted(name)}: ${describeAuthor(result)} ${describeRemains(result)}`),
    ...keptTenants.map((name) => `${quoted(name)}: Nothing was erased, because it is closed or has no authors.`),
  ];
  await report(values, { tenants: Object.fromEntries(erased), keptTenants }, lines.join("\n"));
  return keptTenants.length > 0 ? INCOMPLETE : 0;
}

async function create(values: Values, name: string): Promise<number> {
  const config = configOf(values);
  const options = await ownerOptions(values, name);
  if (!("name" in options)) throw invalid("NAME", "a name", "an id");
  const kind = {
    ...(values.class !== undefined && { class: values.class as StreamClass }),
    ...switchOf(values, "encrypted"),
    ...switchOf(values, "authors"),
  };
  const admin = await createStream({ ...options, ...kind, name, config });
  // An existing stream has not got --set or --authors if the state is another one.
  if ((values.set || values.authors) && isBlank(await admin.state.load())) throw unknownStream(admin.streamId);
  return confirm(values, name, admin, `has the id ${admin.streamId}`);
}

/** The option that `--NAME` or `--no-NAME` gives. It is omitted without either. */
function switchOf(values: Values, name: "encrypted" | "authors"): { encrypted?: boolean; authors?: boolean } {
  const [isOn, isOff] = [values[name], values[`no-${name}`]];
  if (isOn && isOff) throw new Error(`Pass only one of --${name} and --no-${name}.`);
  return isOn || isOff ? { [name]: !isOff } : {};
}

async function change(
  values: Values,
  name: string,
  task: (admin: StreamAdmin) => Promise<void>,
  outcome: string,
): Promise<number> {
  const admin = await open(values, name);
  await task(admin);
  return confirm(values, name, admin, outcome);
}

async function summarize(admin: StreamAdmin): Promise<void> {
  const { owner } = await admin.selected();
  await owner.requireKnown();
  await owner.summaries.extend((await owner.read()).stream);
}

/** A tenant that fails does not hold up the others. */
async function changeAll(values: Values, task: (admin: StreamAdmin) => Promise<unknown>): Promise<number> {
  const tenants = await listTenants(await readOwner(values));
  if (tenants.length === 0) throw invalid("--state", "the state that your servers use", "one without tenants");
  const changed = tenants.filter(({ status }) => status === "active" || status === "migrating").map(({ name }) => name);
  await each(changed, PARALLEL_CHANGES, (name) =>
    openCurrent({ name }, values)
      .then(task)
      .catch((thrown: Error) => {
        console.error(`${quoted(name)} failed: ${thrown.message}`);
        throw thrown;
      }),
  );
  return report(values, { changed }, `Tenants changed: ${changed.length}.`);
}

async function confirm(values: Values, name: string, admin: StreamAdmin, outcome: string): Promise<number> {
  return report(values, await describe(admin), `The stream ${quoted(name)} ${outcome}.`);
}

/** After new keys, the command for the old streams differs from the one for the whole tenant only in --keys. */
async function requireNoOldStreams(values: Values, name: string): Promise<void> {
  const owner = await readOwner(values);
  const [tenant] = await listTenants({ ...owner, only: name });
  if (tenant?.status !== "active") return;
  const { redirection } = await new StateFile(stateStore(values.state), tenant.streamId).load();
  for (const { streamId } of redirection?.predecessors ?? []) {
    const old = await readStream({ ...owner, streamId }).catch(nullIfLost);
    if (old && old.stream.owner !== checkOwnerKeys(owner.keys).owner)
      throw new Error(
        `This would delete the live tenant ${quoted(name)}, which still has streams of earlier keys. To delete only those, pass the old key file as --keys. To delete the tenant, add --force.`,
      );
  }
}

async function acceptGap(values: Values, name: string, named?: string): Promise<number> {
  const admin = await openStream(await ownerOptions(values, name));
  const gap = await readGap(admin.owner);
  if (!gap) return report(values, { floor: null }, `The provider has removed no record of ${quoted(name)}.`);
  console.error(
    `The provider has removed the records before ${gap.floor}. It dates them before ${new Date(gap.beforeMs).toJSON()}.`,
  );
  if (!values.yes) throw new Error(`To accept their loss, add: ${named ? "" : `${gap.floor} `}--yes`);
  const floor = await admin.acceptGap({ floor: named ?? gap.floor });
  return report(values, { floor }, `Readers of ${quoted(name)} now get an ordinary gap before ${floor}.`);
}

async function restore(values: Values, name: string, document: string): Promise<number> {
  await import("yjs").catch((cause) => {
    throw new Error("restoring a document needs Yjs: run `npm install yjs`", { cause });
  });
  const { restoreDocument } = await import("../admin/keeper/restore-document.js");
  const result = await restoreDocument(await open(values, name), documentOf(values, document));
  const merged = `Snapshots merged: ${result.snapshots}. Records merged: ${result.records}.`;
  report(values, result, `The document ${quoted(document)} is restored. ${merged}`);
  if (!result.hasGap) return 0;
  console.error("Part of the document may be lost. A member who has a copy adds that part by opening the document.");
  return INCOMPLETE;
}

function open(values: Values, name: string): Promise<StreamAdmin> {
  return openCurrent(isName(name) ? { name } : { streamId: name }, values);
}

/** A change with an outdated state would not reach the servers' state, and could lock their members out. */
async function openCurrent(which: { name: string } | { streamId: string }, values: Values): Promise<StreamAdmin> {
  const admin = await openStream({ ...(await readOwner(values)), ...which });
  const [{ stream }, state] = [await admin.read(), await admin.state.load()];
  // Each method decides whether a state without a record of the stream may call it.
  if (!isClosed(stream) && !isBlank(state)) requireCurrent(state, stream);
  return admin;
}

/** An operator who gives a stream's id needs no key file. */
async function locate(values: Values, name: string): Promise<LocateOptions> {
  return isName(name) || (await hasKeyFile(values))
    ? ownerOptions(values, name)
    : { ...providerOf(values), streamId: name };
}

function documentOf({ lane }: Values, document: string): DocumentName {
  return lane ? { lane: document } : document;
}

async function show(values: Values, name: string): Promise<number> {
  const options = await ownerOptions(values, name);
  const tenant = "name" in options ? options : [...(await tenantsById(values, options.streamId)).values()][0];
  printJson({ name: tenant?.name, ...(await describe(await openStream(options))) });
  return 0;
}

async function describe(admin: StreamAdmin): Promise<object> {
  return { context: admin.context, ...(await admin.read()).stream, members: await admin.members() };
}

function label({ streamId, name }: { streamId: string; name: string | undefined }): string {
  return name === undefined ? streamId : `${streamId} of ${quoted(name)}`;
}

function describeUsage(usage: StreamUsage & { name: string | undefined }): string {
  const { status, problem } = usage;
  if (problem) return `The stream ${label(usage)} is ${status}: ${quoted(problem)}`;
  const size = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MiB`;
  return [
    `The stream ${usage.streamId} is ${status}, and takes ${size(usage.diskBytes)} on disk.`,
    `  Records use ${size(usage.recordBytes)} of ${size(usage.limitBytes)}.`,
    `  Of ${size(usage.otherLimitBytes)} each, snapshots use ${size(usage.snapshotBytes)},`,
    `  the archive ${size(usage.archiveBytes)}, files ${size(usage.fileBytes)} and bookkeeping ${size(usage.bookkeepingBytes)}.`,
    ...(usage.name === undefined ? [] : [`  It belongs to ${quoted(usage.name)}.`]),
  ].join("\n");
}

/** Names may hold control characters. */
function quoted(text: string): string {
  return JSON.stringify(text);
}

function configOf({ set = [] }: Values): ConfigChanges {
  return Object.fromEntries(set.map(parseSetting));
}

function parseSetting(setting: string): [string, bigint | number] {
  if (setting === "retentionMs=Infinity") return ["retentionMs", Infinity];
  const [, field, value] = /^(\w+)=(\d+)$/.exec(setting) ?? [];
  if (!field || !value)
    throw invalid("--set", "FIELD=NUMBER, such as retentionMs=3600000 or retentionMs=Infinity", setting);
  return [field, toU64(BigInt(value), field)];
}
