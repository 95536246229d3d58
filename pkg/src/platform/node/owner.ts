/// <reference types="node" />
/** In Node.js, an owner's omitted options are those that the commands use. */
import type { OwnerKeys } from "../../admin/base/keys.js";
import type { OwnerOptions } from "../../admin/streams/open.js";
import { invalid } from "../../common/arguments.js";
import { jsonObject } from "../../common/http.js";
import { defaultKeyFile, defaultState, defaultToken, defaultUrl, readText } from "../../node/defaults.js";

export { recordState, requireState } from "./state-record.js";

export function withOwnerDefaults<T extends Partial<OwnerOptions>>(options: T): T & OwnerOptions {
  // The operator token is for Remuda's provider. The node of a real chain must not get it.
  const token = options.token ?? (options.submit ? undefined : defaultToken());
  return {
    ...options,
    node: options.node ?? defaultUrl(),
    token,
    keys: "keys" in options ? (options.keys as OwnerKeys) : readKeys(defaultKeyFile(), "keys"),
    // An unset variable in `state: process.env.DATABASE_URL` must not give each server a folder of its own.
    ...(!("state" in options) && { state: defaultState() }),
  };
}

/** `option` names the key file in errors, which never show its content. */
export function readKeys(path: string, option: string): OwnerKeys {
  let text: string;
  try {
    text = readText(path);
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException;
    throw invalid(option, "a readable file from `remuda keygen`", `${path} (${code})`);
  }
  const keys = jsonObject(Buffer.from(text)) as OwnerKeys | null;
  if (!keys) throw invalid(option, "a JSON file from `remuda keygen`", path);
  return keys;
}
