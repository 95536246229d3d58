/// <reference types="node" />
/** The options that `remuda stream` and `remuda grant` share. */
import { stat } from "node:fs/promises";
import type { ChainOptions, OpenStreamOptions, OwnerOptions, Tenant } from "../admin.js";
import { listTenants } from "../admin.js";
import { isName } from "../common/arguments.js";
import {
  DEFAULT_URL,
  defaultKeyFile,
  defaultState,
  defaultToken,
  defaultUrl,
  EARLIER_KEYS_FILE,
  isProjectState,
  KEYS_FILE,
  STATE_FOLDER,
} from "../node/defaults.js";
import { readKeys, withOwnerDefaults } from "../platform/node/owner.js";

export const OWNER_USAGE = `  --node URL            the provider; default REMUDA_URL, then ${DEFAULT_URL}
  --provider-key HEX    refuses a provider with another key
  --keys FILE           default REMUDA_KEYS_FILE, then ${KEYS_FILE}
  --state FOLDER        the member list, in a folder or at a postgres:// URL; default REMUDA_STATE, then ${STATE_FOLDER}

  A project of an earlier release goes on using its own key file and state folder.
  A self-hosted provider needs its token in REMUDA_OPERATOR_TOKEN.`;

export const OWNER_OPTIONS = {
  node: { type: "string", default: defaultUrl() },
  "provider-key": { type: "string" },
  keys: { type: "string" },
  state: { type: "string" },
} as const;

type Files = Record<"keys" | "state", string>;

export type OwnerValues = Files & { node: string; "provider-key"?: string };

/** The defaults of `--keys` and `--state` depend on the files that exist. */
export async function withOwnerFiles<T extends { keys?: string | undefined; state?: string | undefined }>(
  values: T,
): Promise<T & Files> {
  return { ...values, keys: values.keys ?? defaultKeyFile(), state: values.state ?? defaultState() };
}

/** Whether a command would find this key file or state without a flag or a variable. */
export function isDefaultPlace(path: string): boolean {
  return [KEYS_FILE, EARLIER_KEYS_FILE].includes(path) || isProjectState(path);
}

/** `stream` is a name or an id. */
export async function ownerOptions(values: OwnerValues, stream: string): Promise<OpenStreamOptions> {
  return { ...(await readOwner(values)), ...(isName(stream) ? { name: stream } : { streamId: stream }) };
}

export function providerOf(values: OwnerValues): ChainOptions {
  return { node: values.node, providerKey: values["provider-key"], token: defaultToken() };
}

export function hasKeyFile({ keys }: OwnerValues): Promise<boolean> {
  return stat(keys).then(Boolean, (error: NodeJS.ErrnoException) => error.code !== "ENOENT");
}

/** The tenant that has or had each stream. It is empty for an operator who has no key file. */
export async function tenantsById(values: OwnerValues, streamId?: string): Promise<Map<string, Tenant>> {
  if (!(await hasKeyFile(values))) return new Map();
  const tenants = await listTenants({ ...(await readOwner(values)), ...(streamId && { streamId }) });
  const earlier = tenants.flatMap((tenant) => tenant.otherStreamIds.map((id): [string, Tenant] => [id, tenant]));
  const current = tenants.filter(({ status }) => status !== "moved");
  return new Map([...earlier, ...current.map((tenant): [string, Tenant] => [tenant.streamId, tenant])]);
}

export async function readOwner(values: OwnerValues): Promise<OwnerOptions & { state: string }> {
  const { node, state, "provider-key": providerKey } = values;
  return withOwnerDefaults({ node, state, providerKey, keys: readKeys(values.keys, "--keys") });
}

/** Prints `text` at a terminal. A script reads a pipe, and gets JSON without asking for it. */
export function report({ json }: { json?: boolean | undefined }, result: unknown, text: string): number {
  if (json || !process.stdout.isTTY) printJson(result);
  else console.log(text);
  return 0;
}

export function printJson(value: unknown): void {
  console.log(JSON.stringify(value, (_, item: unknown) => (typeof item === "bigint" ? String(item) : item), 2));
}
