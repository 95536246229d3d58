/// <reference types="node" />
import { parseArgs } from "node:util";
import type { ChainOptions, ConfigChanges, DocumentName, LocateOptions, StreamAdmin, StreamClass } from "../admin.js";
import {
  backUpProvider,
  createStream,
  deleteStream,
  listStreams,
  openStream,
  readUsage,
  withNewAdminKey,
} from "../admin.js";
import { invalid, isName, toU64 } from "../common/arguments.js";
import { backUpOwner, verifyBackup } from "./backup.js";
import { copyState } from "./copy-state.js";
import { changeKeyFile } from "./key-file.js";
import { OWNER_OPTIONS, OWNER_USAGE, ownerOptions, printJson } from "./owner.js";
import { recover } from "./recover.js";

export const USAGE = `remuda stream ACTION ... [OPTIONS]
  Manages a stream. At a terminal, these actions confirm in a sentence. In a pipe or with --json, they print
  its record and members as JSON, as show always does:

  create NAME [--class fast|standard] [--encrypted] [--authors] [--set FIELD=NUMBER]...
  show NAME
  configure NAME --set FIELD=NUMBER...
  add-member NAME USER
  remove-member NAME USER
  confirm-members NAME USER... --yes [--admit-new]
                        replaces a lost or outdated member list; later users need add-member, unless --admit-new is given
  revoke NAME           voids every grant and rotates the data key
  close NAME --yes      cannot be undone

  These print their result as JSON:

  usage [NAME]          the stored bytes of one stream, or of all
  backup                copies all streams into the provider's --backups folder; exits 1 if it skipped one
  backup-owner FOLDER   copies the key file and the state into a new, private folder there
  verify-backup FOLDER  checks every file of either kind of backup; exits 1 if one is damaged, missing or not listed
  recover NAME [--remove USER]... [--add USER]... [--lost] [--yes | --dry-run]
                        after a restore, moves the team to a new stream with new keys; it first shows the members
                        --lost: the stream is gone, and --node may be a new provider; after a failure, run it again
                        --dry-run: counts what would be copied, and changes nothing
  delete NAME --yes     deletes the stream's files; the name cannot be used again
  delete-document NAME DOCUMENT --yes [--lane] [--now]
                        --now also deletes its records within retention at once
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
  authors: { type: "boolean" },
  set: { type: "string", multiple: true },
  yes: { type: "boolean" },
  json: { type: "boolean" },
  lane: { type: "boolean" },
  now: { type: "boolean" },
  "admit-new": { type: "boolean" },
  lost: { type: "boolean" },
  "dry-run": { type: "boolean" },
  add: { type: "string", multiple: true },
  remove: { type: "string", multiple: true },
} as const;

/** The exit code of an action that ran to its end, but could not cover everything. */
const INCOMPLETE = 1;

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>["values"];

interface Action {
  /** The numbers of arguments that it accepts. */
  counts: number[] | "one or more";
  /** The options that it takes, beside the shared ones. */
  options?: (keyof Values)[];
  /** Why it needs `--yes`. */
  warning?: string;
  /** Resolves to the exit code. */
  run(values: Values, ...args: string[]): Promise<number>;
}

const ACTIONS: Record<string, Action> = {
  create: { counts: [1], options: ["class", "encrypted", "authors", "set"], run: create },
  show: { counts: [1], run: async (values, name) => show(await open(values, name)) },
  configure: {
    counts: [1],
    options: ["set"],
    run(values, name) {
      const config = configOf(values);
      return change(values, name, (admin) => admin.configure(config), "has the new configuration");
    },
  },
  "add-member": {
    counts: [2],
    run: (values, name, user) =>
      change(values, name, (it) => it.addMember({ user }), `now admits ${JSON.stringify(user)}`),
  },
  "remove-member": {
    counts: [2],
    run: (values, name, user) => change(values, name, (it) => remove(it, user), `now refuses ${JSON.stringify(user)}`),
  },
  "confirm-members": {
    counts: "one or more",
    options: ["yes", "admit-new"],
    warning: "This admits exactly the listed users, and removes every other member.",
    run: (values, name, ...users) =>
      change(
        values,
        name,
        (admin) => admin.confirmMembers(users, { admitNew: values["admit-new"] ?? false }),
        `has ${users.length} confirmed members`,
      ),
  },
  revoke: {
    counts: [1],
    run: (values, name) => change(values, name, (admin) => admin.revokeGrants(), "accepts no earlier grant"),
  },
  close: {
    counts: [1],
    options: ["yes"],
    warning: "Nobody can read a closed stream, and it cannot be reopened.",
    run: (values, name) => change(values, name, (admin) => admin.closeStream(), "is closed"),
  },
  usage: {
    counts: [0, 1],
    run: async (values, name?: string) =>
      print(await (name === undefined ? listStreams(providerOf(values)) : readUsage(await locate(values, name)))),
  },
  backup: { counts: [0], run: backUp },
  "backup-owner": {
    counts: [1],
    run: async ({ keys, state }, folder) => print(await backUpOwner(folder, keys, state)),
  },
  "verify-backup": { counts: [1], run: (_, folder) => verify(folder) },
  recover: {
    counts: [1],
    options: ["yes", "lost", "dry-run", "add", "remove"],
    run: async (values, name) => recover(await ownerOptions(values, name), values),
  },
  delete: {
    counts: [1],
    options: ["yes"],
    warning: "This deletes every record and document of the stream, and its name cannot be used again.",
    async run(values, name) {
      await deleteStream(await locate(values, name));
      return print({ deleted: name });
    },
  },
  "delete-document": {
    counts: [2],
    options: ["yes", "lane", "now"],
    warning: "This deletes the document with its history, and its name cannot be used again.",
    async run(values, name, document) {
      const admin = await open(values, name);
      return print(await admin.deleteDocument(documentOf(values, document), { now: values.now ?? false }));
    },
  },
  "restore-document": { counts: [2], options: ["lane"], run: restore },
  "copy-state": { counts: [1], run: async ({ state }, folder) => print({ copied: await copyState(folder, state) }) },
  "new-admin-key": {
    counts: [0],
    async run({ keys }) {
      await changeKeyFile(keys, withNewAdminKey);
      console.error(
        "Back up the key file and restart your servers with it. Then run `rotate-admin-key` on each stream.",
      );
      return print({ keys });
    },
  },
  "rotate-admin-key": {
    counts: [1],
    options: ["now"],
    run: async (values, name) => print(await (await open(values, name)).rotateAdminKey({ now: values.now ?? false })),
  },
};

export async function run(args: string[]): Promise<number> {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const [name = "", ...rest] = positionals;
  const action = Object.hasOwn(ACTIONS, name) ? ACTIONS[name] : undefined;
  const isComplete = action?.counts === "one or more" ? rest.length > 0 : action?.counts.includes(rest.length);
  if (!action || !isComplete) throw new Error(`usage: ${USAGE}`);
  const stray = Object.keys(values).find(
    (option) => !(option in OWNER_OPTIONS) && option !== "json" && !action.options?.includes(option as keyof Values),
  );
  if (stray) throw new Error(`--${stray} does not apply to \`${name}\`.`);
  if (action.warning && !values.yes) throw new Error(`${action.warning} Add --yes.`);
  return action.run(values, ...rest);
}

async function create(values: Values, name: string): Promise<number> {
  const config = configOf(values);
  const options = await ownerOptions(values, name);
  if (!("name" in options)) throw invalid("NAME", "a name", "an id");
  const kind = { class: (values.class ?? "fast") as StreamClass, encrypted: values.encrypted ?? false };
  const admin = await createStream({ ...options, ...kind, name, config, authors: values.authors ?? false });
  return confirm(values, name, admin, `has the id ${admin.streamId}`);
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

/** A script reads a pipe, and gets JSON without asking for it. */
async function confirm(values: Values, name: string, admin: StreamAdmin, outcome: string): Promise<number> {
  if (values.json || !process.stdout.isTTY) return show(admin);
  console.log(`The stream ${JSON.stringify(name)} ${outcome}.`);
  return 0;
}

async function remove(admin: StreamAdmin, user: string): Promise<void> {
  const isKnown = (await admin.members()).some((member) => member.user === user);
  await admin.removeMember(user);
  if (!isKnown)
    console.error(`${JSON.stringify(user)} is now refused, but was not a member. Check the name and --state.`);
}

async function backUp(values: Values): Promise<number> {
  const backup = await backUpProvider(providerOf(values));
  printJson(backup);
  if (backup.skipped.length === 0) return 0;
  console.error("The backup lacks the skipped streams. `remuda stream usage` shows their problems.");
  return INCOMPLETE;
}

async function verify(folder: string): Promise<number> {
  const result = await verifyBackup(folder);
  printJson(result);
  const isWhole = result.damaged.length + result.missing.length + result.unlisted.length === 0;
  console.error(isWhole ? "Every file is as it was written." : "The backup has changed. Restore another one.");
  return isWhole ? 0 : INCOMPLETE;
}

async function restore(values: Values, name: string, document: string): Promise<number> {
  await import("yjs").catch((cause) => {
    throw new Error("restoring a document needs Yjs: run `npm install yjs`", { cause });
  });
  const { restoreDocument } = await import("../admin/restore-document.js");
  const result = await restoreDocument(await open(values, name), documentOf(values, document));
  printJson(result);
  if (!result.hasGap) return 0;
  console.error("Part of the document may be lost. A member who has a copy adds that part by opening the document.");
  return INCOMPLETE;
}

async function open(values: Values, name: string): Promise<StreamAdmin> {
  return openStream(await ownerOptions(values, name));
}

/** An operator who gives a stream's id needs no key file. */
async function locate(values: Values, name: string): Promise<LocateOptions> {
  return isName(name) ? ownerOptions(values, name) : { ...providerOf(values), streamId: name };
}

function providerOf(values: Values): ChainOptions {
  return { node: values.node, providerKey: values["provider-key"], token: process.env.REMUDA_OPERATOR_TOKEN };
}

function documentOf({ lane }: Values, document: string): DocumentName {
  return lane ? { lane: document } : document;
}

async function show(admin: StreamAdmin): Promise<number> {
  return print({ context: admin.context, ...(await admin.read()).stream, members: await admin.members() });
}

function print(result: unknown): number {
  printJson(result);
  return 0;
}

function configOf({ set = [] }: Values): ConfigChanges {
  return Object.fromEntries(set.map(parseSetting));
}

function parseSetting(setting: string): [string, bigint] {
  const [, field, value] = /^(\w+)=(\d+)$/.exec(setting) ?? [];
  if (!field || !value) throw invalid("--set", "FIELD=NUMBER, such as retentionMs=3600000", setting);
  return [field, toU64(BigInt(value), field)];
}
