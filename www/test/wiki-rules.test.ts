import { RemudaError } from "remuda";
import { describe, expect, it } from "vitest";
import * as Y from "yjs";
import { History } from "../wiki/history/versions.js";
import { type Facts, saveState } from "../wiki/save-state.js";
import { locate, terms } from "../wiki/terms.js";

describe("the badge", () => {
  const error = RemudaError.from(new Error("the disk is full"));
  const saved = { stored: true, pendingDurable: 0, saveError: null };
  const pending = { ...saved, pendingDurable: 1 };
  const calm: Facts = { all: [saved], shown: [], connection: "open", isRemoved: false, halted: null, isStalled: false };

  it.each<[string, string, Partial<Facts>]>([
    ["nothing waits", "Saved", {}],
    ["another page has unsent edits", "Saving", { all: [saved, pending] }],
    ["offline edits are stored", "Offline, saved here", { all: [pending], connection: "offline" }],
    ["offline edits are not stored yet", "Saving", { all: [{ ...pending, stored: false }], connection: "offline" }],
    ["storage fails offline", "Not saved", { all: [{ ...pending, saveError: error }], connection: "offline" }],
    ["a lost space has unsent edits", "Not all saved", { hasStranded: true }],
    ["a reader has such edits", "Not all saved", { hasStranded: true, isReader: true }],
    ["no confirmation comes", "Not saved", { all: [pending], isStalled: true }],
    ["the client has halted", "Not saved", { all: [pending], halted: "signed out" }],
    ["history is missing", "Incomplete", { shown: [{ historyError: error, synced: false, assurance: "none" }] }],
  ])("when %s says %s", (_, label, facts) => {
    expect(saveState({ ...calm, ...facts }).label).toBe(label);
  });

  const typing = (code: RemudaError["code"]): Facts["all"] => [
    { ...pending, stored: false, saveError: { code, meaning: "" } },
  ];

  it.each<[string, boolean, Partial<Facts>]>([
    ["a key is being stored during an outage", false, { all: typing("client/no-progress") }],
    ["a key is being stored, and the provider refuses it", false, { all: typing("provider/verb-denied") }],
    ["the device is full", true, { all: typing("store/quota") }],
    ["a write does not end", true, { all: typing("client/no-progress"), isWriteOverdue: true, isStalled: true }],
  ])("when %s warns of a loss: %s", (_, warns, facts) => {
    expect(saveState({ ...calm, ...facts }).detail.includes("will be lost")).toBe(warns);
  });
});

describe("search terms", () => {
  it("ignore accents and width, but keep Japanese voicing marks", () => {
    expect(terms("Łódź Straße İzmir ＡＢＣ ｶﾞｽ")).toEqual(["lodz", "strasse", "izmir", "abc", "ガス", "ス"]);
  });

  it("are located in text whose length changes when folded", () => {
    expect(locate("Straße, Cafe\u0301!", ["cafe"])).toEqual({ from: 8, to: 13 });
  });
});

it("history stores an unchanged image once", () => {
  const doc = new Y.Doc();
  const history = new History(doc);
  const image = { type: "paragraph", content: [{ type: "image", attrs: { src: "x".repeat(10_000) } }] };
  const page = (text: string) => ({
    type: "doc",
    content: [image, { type: "paragraph", content: [{ type: "text", text }] }],
  });
  for (const text of ["a", "b", "b", "c"]) history.save(page(text));
  expect(history.versions.map((version) => history.content(version))).toEqual(["c", "b", "a"].map(page));
  expect(Y.encodeStateAsUpdate(doc).length).toBeLessThan(12_000);
});
