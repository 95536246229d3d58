/** Holds the first access request to `vectors/access.json`. The tests of `remuda::access::rules` run that table too. */
import { readFileSync } from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { requestAccess } from "../src/access/endpoint.js";
import { admit, classify, continuesSignIn, isNotOlder } from "../src/access/first-rules.js";
import { FIRST_RULES } from "../src/access/rules.js";

const file = JSON.parse(readFileSync(new URL("../../vectors/access.json", import.meta.url), "utf8"));
/** A first request is never a check. */
const vectors = file.vectors.filter(({ isCheck }) => !isCheck);
/** A start takes each of these answers. */
const ACCEPTED = ["same-rights", "new-rights", "earlier-grant", "other-user", "other-stream"];
const CODES = {
  "signed-out": "client/access-denied",
  redirected: "client/access-denied",
  forbidden: "client/access-denied",
  deleted: "client/stream-deleted",
  outage: "client/access-unreachable",
  invalid: "client/access-invalid",
  "private-node": "client/access-invalid",
};

function answerWith(changes) {
  const answer = { ...file.answer, ...changes };
  answer.grant = file.grants[answer.grant] ?? answer.grant;
  return Object.fromEntries(Object.entries(answer).filter(([, value]) => value !== null));
}

const bodyOf = ({ answer, json }) => (answer ? answerWith(answer) : (json ?? null));

afterEach(() => vi.unstubAllGlobals());

test.each(vectors)("$name", ({ reply, stored, isLocal, isTokenKnown, expect: expected }) => {
  const { status, html, redirectedTo: address } = reply;
  const redirect = address && { address, page: html ?? "", isTokenKnown };
  const { kind } = classify({ status, isHtml: Boolean(html), body: bodyOf(reply), redirect, isLocal, isCheck: false });
  const outcome = (kind === "answer" && stored && admit(answerWith(stored), bodyOf(reply))) || kind;
  expect(outcome).toBe(ACCEPTED.includes(expected) ? "answer" : expected);
  if (kind === "answer" && stored)
    expect(isNotOlder(answerWith(stored), bodyOf(reply))).toBe(expected.endsWith("-rights"));
});

test.each(file.signIns)("$name", ({ stored, answer, continues }) => {
  expect(continuesSignIn(stored, answer)).toBe(continues);
});

test.each(vectors.filter((it) => CODES[it.expect] && !it.isTokenKnown))("the error of $name", async (vector) => {
  const { status, html, redirectedTo } = vector.reply;
  vi.stubGlobal("fetch", async (_, { redirect }) => {
    if (redirectedTo && redirect === "manual") return new Response(null, { status: 302 });
    const headers = { "content-type": html ? "text/html" : "application/json" };
    return new Response(html ?? JSON.stringify(bodyOf(vector.reply)), { status, headers });
  });
  const url = new URL("https://app.example/access");
  await expect(requestAccess({ url, options: {}, rules: FIRST_RULES }, {}, 1_000)).rejects.toMatchObject({
    code: CODES[vector.expect],
  });
});
