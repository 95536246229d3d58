// @ts-check
/** Parses the arguments of a command that takes the line of keys. */
import { parseArgs } from "node:util";

import { isStopAfterKey, restoreKeyArguments } from "../dist/inspect/key-line.js";

/** @typedef {NonNullable<import("node:util").ParseArgsConfig["options"]>} Options */

/**
 * A lone full stop after the keys ends a mail's sentence. If nothing else is named, it is the current folder.
 * @type {(args: string[], options: Options) => string[]}
 */
function withoutClosingStop(args, options) {
  const { tokens } = parseArgs({ args, options, allowPositionals: true, tokens: true });
  const positionals = tokens.filter(({ kind }) => kind === "positional");
  const stop = positionals.find(({ index }) => isStopAfterKey(args, index));
  return stop && positionals.length > 1 ? args.filter((_, index) => index !== stop.index) : args;
}

/**
 * @template {Options} T
 * @param {string[]} args
 * @param {T} options
 */
export function parseKeyArguments(args, options) {
  return parseArgs({ args: withoutClosingStop(restoreKeyArguments(args), options), options, allowPositionals: true });
}
