/** The `promise` suite's comparison of public Rust types. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { compareTypes, readTypes } from "../../tests-wasm/promise/rust-types.mjs";

function breaks(released: string, today: string): string[] {
  const results = compareTypes(readTypes(released), readTypes(today));
  return results.flatMap(({ name, failure }) => (failure ? `${name}: ${failure}` : []));
}

/** Today's source has the text between « and », which the release lacks. */
const breaksOfAddition = (source: string): string[] => breaks(source.replace(/«.*»/s, ""), source.replace(/[«»]/g, ""));

const CLOSED = "struct A: It has gained a private field or #[non_exhaustive].";

test.each([
  ["pub struct A { pub a: Map<u8, fn() -> u8>, «pub b: u8» }", "struct A: It has gained b."],
  ['pub struct A<F: Fn(u8)> { #[doc = "}"] pub a: F, // }\n «pub b: u8» }', "struct A: It has gained b."],
  ["pub struct A(pub (u8, u8), «pub u8»);", "struct A: It has gained 1."],
  ["pub struct A«(pub u8)»;", "struct A: It has gained 0."],
  ["macro_rules! m { ($a:ident) => { pub struct $a(pub u8, «pub u8»); } }", "struct of m!: It has gained 1."],
  ["pub struct A { pub a: u8, «b: u8» }", CLOSED],
  ["pub struct A { pub a: u8, «pub(crate) b: u8» }", CLOSED],
  ["«#[non_exhaustive]» #[derive(Debug)] pub struct A { pub a: u8 }", CLOSED],
  ["pub struct A { pub a: u8, «b: u8» } pub mod m { pub struct A { pub a: u8 } }", CLOSED],
  ["pub struct A { «b: u8 } struct B {» pub a: u8, c: u8 }", "struct A: It has lost a."],
  ["pub«(crate)» struct A;", "struct A: It is gone."],
  ["pub enum A { B = 1 << 1, «C» }", "enum A: It has gained C."],
  ["#[non_exhaustive] pub enum A { B { a: u8, «b: u8» } }", "variant A::B: It has gained b."],
  ["pub enum A { B(u8, «u8») }", "variant A::B: It has gained 1."],
  ['verdicts! { pub enum A in "a" { B = "b", Retry; «C = "c", Retry;» } }', "enum A: It has gained C."],
])("a break: %s", (source, message) => {
  expect(breaksOfAddition(source)).toEqual([message]);
});

test.each([
  "pub struct A { a: u8, «pub b: u8» }",
  "#[non_exhaustive] pub struct A { pub a: u8, «pub b: u8» }",
  "#[non_exhaustive] #[derive(Debug)] pub enum A { B, «C» }",
  "pub enum A { #[non_exhaustive] B { a: u8, «b: u8» } }",
  "pub(crate) struct A { pub a: u8, «pub b: u8» }",
  "«pub mod m { pub struct A { pub b: u8 } }» pub struct A { pub a: u8 }",
])("no break: %s", (source) => {
  expect(breaksOfAddition(source)).toEqual([]);
});

test.each([
  ["verify/src/audit/details.rs", "pub struct AuditDetails {", "pub added: u8,", "struct AuditDetails"],
  ["wire/src/request.rs", "pub struct OpenSubscriptionRequest {", "added: u8,", "struct OpenSubscriptionRequest"],
  ["wire/src/request.rs", "pub enum VerificationMode: u8 {", "Added = 9,", "enum VerificationMode"],
  ["streaming/src/status.rs", "codes! {", "Added = 99,", "enum GrpcCode"],
])("a new member in %s after `%s` is a break", (path, start, member, name) => {
  const source = readFileSync(new URL(`../../crate/${path}`, import.meta.url), "utf8");
  const found = breaks(source, source.replace(start, start + member));
  expect(found).toEqual([expect.stringMatching(`^${name}: It has gained [aA]dded.$`)]);
});
