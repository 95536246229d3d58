import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connectionsOf } from "../src/node/postgres-url.js";

const ways = (url: string, environment = {}): string[] =>
  connectionsOf(url, environment).map(
    ({ host, port, ssl }) => `${host} ${port} ${ssl ? (ssl.rejectUnauthorized ? "verified" : "tls") : "plain"}`,
  );

test.each([
  ["postgres://app@localhost/app", ["localhost 5432 plain", "localhost 5432 tls"]],
  ["postgres://app@db.example/app", ["db.example 5432 verified"]],
  ["postgres://app@db.example/app?sslmode=require", ["db.example 5432 tls"]],
  ["postgres://app@db/app?sslmode=verify-full&ssl=0&requiressl=1", ["db 5432 verified"]],
  ["postgres://app@db/app?ssl=true&gssencmode=disable&schema=public", ["db 5432 tls"]],
  ["postgres://app@[::1]:1/app?sslmode=prefer", ["::1 1 tls", "::1 1 plain"]],
  ["postgresql://app@a:1,b/app?sslmode=disable", ["a 1 plain", "b 5432 plain"]],
  ["postgres://app@/app?host=/run/pg&port=2&sslmode=require", ["/run/pg 2 plain"]],
  ["postgres://app@%2Frun%2Fpg/app", ["/run/pg 5432 plain"]],
])("%s", (url, expected) => {
  expect(ways(url)).toEqual(expected);
});

test("the environment and the password file fill in the rest", () => {
  const folder = mkdtempSync(join(tmpdir(), "remuda-pgpass-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const environment = {
    PGHOST: "db",
    PGPORT: "7",
    PGUSER: "app",
    PGSSLMODE: "disable",
    PGPASSFILE: join(folder, "file"),
  };
  writeFileSync(environment.PGPASSFILE, "db:7:app:other:no\n*:7:*:app:a\\:b\n", { mode: 0o600 });
  expect(ways("postgres://", environment)).toEqual(["db 7 plain"]);
  const passwordOf = (url: string): string => connectionsOf(url, environment)[0].password();
  expect(["postgres://", "postgres://app:p%40w@db"].map(passwordOf)).toEqual(["a:b", "p@w"]);
});

test.each([
  ["postgres://app:secret@db:port/app", /^a port is not a number/],
  ["postgres://app:secret@db/app?sslmode=sometimes", /verify-full or disable/],
])("%s is refused", (url, message) => {
  expect(() => ways(url)).toThrow(message);
});

test.each([
  "gssencmode=require",
  "requirepeer=postgres",
  "sslcertmode=require",
  "channel_binding=required",
  "require_auth=scram",
  "ssl_min_protocol_version=1.3",
  "ssl_mode=require",
  "SSLMODE=require",
  "tls",
  "ssl=verify-full",
  "application_name=a?sslmode=require",
])("the security setting in %s is not ignored", (query) => {
  expect(() => ways(`postgres://app@localhost/app?${query}`)).toThrow(query.split("=")[0]);
});
