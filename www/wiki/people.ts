/** Names, colours and initials of people. */
import { element } from "../shared/dom.js";
import type { Role } from "./service.js";

/** Each is readable under white text, in both schemes. */
const TINTS = ["#2c6a50", "#8a4b0f", "#5b4a9e", "#0f6674", "#9a3358", "#4b6516", "#a03a2c", "#3a5a9b"];
const QUIET = ["Quiet", "Early", "Patient", "Curious", "Gentle", "Bright", "Steady", "Kind"];
const BIRDS = ["Heron", "Wren", "Plover", "Swift", "Robin", "Avocet", "Martin", "Finch"];

const pick = <T>(from: readonly T[], number: number): T => from[number % from.length]!;

/** A name until somebody says a better one. */
export function guestName(holderKey: Uint8Array): string {
  return `${pick(QUIET, holderKey[0] ?? 0)} ${pick(BIRDS, holderKey[1] ?? 0)}`;
}

/** The same colour for the same key, everywhere. */
export const tintOf = (holderKey: string): string => pick(TINTS, parseInt(holderKey.slice(0, 4), 16) || 0);

export const initials = (name: string): string =>
  name
    .split(/\s+/)
    .slice(0, 2)
    .map((word) => [...word][0] ?? "")
    .join("")
    .toUpperCase();

/** Gives an element the colour of a person. The policy of the page allows styles by script, and none in markup. */
export function tinted<E extends HTMLElement>(made: E, tint: string): E {
  made.style.setProperty("--tint", tint);
  return made;
}

export const face = (name: string, holderKey: string): HTMLElement =>
  tinted(element("span", { class: "face", title: name, "aria-hidden": "true" }, initials(name)), tintOf(holderKey));

export const DAY = new Intl.DateTimeFormat(undefined, { dateStyle: "medium" });

const ROLES: Record<Role, string> = { owner: "Owner", editor: "Editor", reader: "Reader" };

export const roleSelect = (roles: Role[], chosen: Role, id: string): HTMLSelectElement =>
  element("select", { "data-testid": id }, ...roles.map((role) => new Option(ROLES[role], role, false, role === chosen)));
