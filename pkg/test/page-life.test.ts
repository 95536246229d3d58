import { describe, expect, test, vi } from "vitest";
import { followPage, persistStorage } from "../src/runtime/page-life.js";

function followed() {
  const told: string[] = [];
  const client = { online: (isChanged: boolean) => told.push(isChanged ? "changed" : "retry"), suspend: () => told.push("suspend"), resume: () => told.push("resume") };
  const end = new AbortController();
  const page = new EventTarget();
  const document = Object.assign(new EventTarget(), { visibilityState: "hidden" });
  followPage(client, end.signal, page, document);
  return { end, told, page, document };
}

describe("the life of a page", () => {
  test("is told to its client, until that is closed", () => {
    const { end, told, page, document } = followed();
    for (const event of ["online", "offline", "pagehide", "pageshow"]) page.dispatchEvent(new Event(event));
    for (const event of ["freeze", "resume", "visibilitychange"]) document.dispatchEvent(new Event(event));
    document.visibilityState = "visible";
    document.dispatchEvent(new Event("visibilitychange"));
    expect(told).toEqual(["changed", "suspend", "resume", "suspend", "resume", "retry"]);
    end.abort();
    page.dispatchEvent(new Event("pagehide"));
    expect(told).toHaveLength(6);
  });
});

test("storage is asked to stay where a browser knows of it", async () => {
  for (const [storage, answer] of [
    [undefined, "unsupported"],
    [{}, "unsupported"],
    [{ persist: async () => true }, "persisted"],
    [{ persist: async () => false }, "refused"],
    [{ persist: () => Promise.reject(new TypeError("not here")) }, "refused"],
  ] as const) {
    vi.stubGlobal("navigator", { storage });
    expect(await persistStorage()).toBe(answer);
  }
  vi.unstubAllGlobals();
});
