import { expect, test } from "vitest";
import { originMatcher } from "../src/admin/endpoint/origins.js";

test.each([
  ["capacitor://localhost", "capacitor://localhost"],
  ["Tauri://LocalHost/", "tauri://localhost"],
  ["app://*.example.com", "app://acme.example.com"],
  ["https://example.com:443/page", "https://example.com"],
  ["http://[::1]:3000", "http://[::1]:3000"],
])("%s allows %s and no other origin", (entry, origin) => {
  expect([origin, "null", "", "other://localhost", `${origin}.test`].filter(originMatcher([entry]))).toEqual([origin]);
});

test.each([
  ...["null", "*", "localhost:3000", "example.com", "capacitor://", "capacitor://*", "htps://example.com"],
  ...["file:///index.html", "file://host", "data:text/html,", "about:blank", "https://a.test,https://b.test"],
])("%s is refused", (entry) => {
  expect(() => originMatcher([entry])).toThrow("`origins` must be");
});
