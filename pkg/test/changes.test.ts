import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parseChange } from "../dist/cbqs/messages/change.js";
import { Changes, tryParse } from "../dist/cbqs/messages/conversation/changes.js";

const { cases } = JSON.parse(readFileSync(new URL("vectors/changes.json", import.meta.url), "utf8"));
const DEFAULTS = { isOwner: false, state: "confirmed", editedAt: null, reactions: [], message: null, outbox: null };

function parseText(value: unknown): string {
  if (typeof value !== "string") throw new TypeError("no text");
  return value;
}

test.each(cases)("$name", ({ messages, changes: given, expected }) => {
  const changes = new Changes(parseText);
  changes.set(
    given.flatMap((change, index) => {
      const parsed = tryParse(change.data, parseChange);
      return parsed ? { ...DEFAULTS, ...change, ...parsed, createdAt: new Date(index) } : [];
    }),
  );
  const results = changes.apply(messages.map((message) => ({ ...DEFAULTS, ...message })));
  const described = results.map(({ data, editedAt, reactions, state }) => ({
    data,
    edit: editedAt?.getTime() ?? null,
    reactions,
    state,
  }));
  expect(described).toEqual(expected);
});
