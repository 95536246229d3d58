/** Checks faults and scripts before they run. A misspelt field would otherwise test nothing. */
import { invalid } from "../common/arguments.js";
import type { Fault, Step } from "./types.js";

/** The description of a field's values, and their test. */
type Field = [expected: string, holds: (value: unknown) => boolean];

const isObject = (value: unknown): value is object => typeof value === "object" && !!value && !Array.isArray(value);
const TEXT: Field = ["a string", (value) => typeof value === "string"];
const FLAG: Field = ["true or false", (value) => typeof value === "boolean"];
const NUMBER: Field = ["a number, zero or more", (value) => Number.isFinite(value) && (value as number) >= 0];
const OBJECT: Field = ["an object", isObject];

const FAULT: Record<keyof Fault, Field> = {
  cut: FLAG,
  offline: FLAG,
  delayMs: NUMBER,
  refuse: ["a code or { code, times }", (value) => [TEXT, NUMBER, OBJECT].some(([, holds]) => holds(value))],
  node: ["a string or null", (value) => value === null || typeof value === "string"],
};
const STEP: Record<keyof Step, Field> = {
  afterMs: NUMBER,
  fault: OBJECT,
  lie: ["a lie or a list of lies", (value) => typeof value === "string" || Array.isArray(value)],
  chain: TEXT,
  write: ["{ lane, text }", (value) => isObject(value) && "lane" in value && "text" in value],
  restart: FLAG,
};

function checkFields(value: unknown, name: string, fields: Record<string, Field>): void {
  const expected = `an object with the fields ${Object.keys(fields).join(", ")}`;
  if (!isObject(value)) throw invalid(name, expected, value);
  for (const [key, given] of Object.entries(value)) {
    const field = Object.hasOwn(fields, key) && fields[key];
    if (!field) throw invalid(name, expected, key);
    if (given !== undefined && !field[1](given)) throw invalid(`${name}.${key}`, field[0], given);
  }
}

export function checkFault(fault: Fault, name = "fault"): void {
  checkFields(fault, name, FAULT);
}

export function checkScript(script: readonly Step[]): void {
  if (!Array.isArray(script)) throw invalid("script", "a list of steps", script);
  for (const [index, step] of script.entries()) {
    const name = `script[${index}]`;
    checkFields(step, name, STEP);
    if (step.fault) checkFault(step.fault, `${name}.fault`);
    if (step.write) checkFields(step.write, `${name}.write`, { lane: TEXT, text: TEXT, times: NUMBER });
  }
}
