/// <reference types="node" />
import { parseArgs } from "node:util";
import type { ConfigChanges, StreamClass } from "../admin-node.js";
import { createStream, openStream } from "../admin-node.js";
import { invalid, toU64 } from "../common/arguments.js";
import { OWNER_OPTIONS, OWNER_USAGE, ownerOptions, printJson } from "./owner.js";

export const USAGE = `remuda stream ACTION NAME [OPTIONS]
  Manages a stream, then prints its record and members as JSON.

  create NAME [--class fast|standard] [--encrypted] [--set FIELD=NUMBER]...
  show NAME
  configure NAME --set FIELD=NUMBER...
  add-member NAME USER
  remove-member NAME USER
  revoke NAME           voids every grant and rotates the data key
  close NAME --yes      cannot be undone

${OWNER_USAGE}`;

const OPTIONS = {
  ...OWNER_OPTIONS,
  class: { type: "string" },
  encrypted: { type: "boolean" },
  set: { type: "string", multiple: true },
  yes: { type: "boolean" },
} as const;

/** The options that each action takes, beside the shared ones. */
const ACTIONS: Record<string, string[]> = {
  create: ["class", "encrypted", "set"],
  show: [],
  configure: ["set"],
  "add-member": [],
  "remove-member": [],
  revoke: [],
  close: ["yes"],
};

export async function run(args: string[]): Promise<number> {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const [action = "", name = "", user = ""] = positionals;
  if (!Object.hasOwn(ACTIONS, action) || positionals.length !== (action.endsWith("-member") ? 3 : 2))
    throw new Error(`usage: ${USAGE}`);
  const stray = Object.keys(values).find((option) => !(option in OWNER_OPTIONS) && !ACTIONS[action]?.includes(option));
  if (stray) throw new Error(`--${stray} does not apply to \`${action}\`.`);
  if (action === "close" && !values.yes)
    throw new Error("Nobody can read a closed stream, and it cannot be reopened. Add --yes.");
  const config: ConfigChanges = Object.fromEntries((values.set ?? []).map(parseSetting));
  const options = await ownerOptions(values, name);
  const kind = { class: (values.class ?? "fast") as StreamClass, encrypted: values.encrypted ?? false };
  if (action === "create" && !("name" in options)) throw invalid("NAME", "a name", "an id");
  const admin = await (action === "create" ? createStream({ ...options, ...kind, name, config }) : openStream(options));
  if (action === "configure") await admin.configure(config);
  if (action === "add-member") await admin.addMember({ user });
  if (action === "remove-member") await admin.removeMember(user);
  if (action === "revoke") await admin.revokeGrants();
  if (action === "close") await admin.closeStream();
  printJson({ context: admin.context, ...(await admin.read()).stream, members: await admin.members() });
  return 0;
}

function parseSetting(setting: string): [string, bigint] {
  const [, field, value] = /^(\w+)=(\d+)$/.exec(setting) ?? [];
  if (!field || !value) throw invalid("--set", "FIELD=NUMBER, such as retentionMs=3600000", setting);
  return [field, toU64(BigInt(value), field)];
}
