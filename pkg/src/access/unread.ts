/** A page's request to `StreamSet.unreadHandler`. */
import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { RemudaError } from "../common/error.js";
import { secureUrl } from "../common/http.js";
import { accessDenied } from "./denial.js";
import { classifyRedirect } from "./first-rules.js";
import { post, redirectRefusal } from "./post.js";
import { checkMarks, MAX_BODY_BYTES, MAX_MARKS, type ReadMark, type UnreadState } from "./read-marks.js";
import type { AccessOptions } from "./types.js";

const TIMEOUT_MS = 30_000;

export type UnreadOptions = Pick<AccessOptions, "token" | "credentials" | "signal">;

/**
 * Asks a server's `StreamSet.unreadHandler` which lanes have messages after the user's marks. It needs no client, and makes one request for 500 marks.
 * The result leaves out the lanes that the user may not read, and those whose state the server cannot tell.
 *
 * Throws `client/invalid-argument`, `client/access-denied`, `client/access-unreachable` or `client/access-invalid`.
 */
export async function fetchUnread(
  url: string | URL,
  marks: readonly ReadMark[],
  options: UnreadOptions = {},
): Promise<UnreadState[]> {
  if (typeof options !== "object" || !options) throw invalid("options", "an object", options);
  const endpoint = secureUrl(url, "url");
  const checked = checkMarks(marks);
  const states: UnreadState[] = [];
  for (let from = 0; from < checked.length; from += MAX_MARKS)
    states.push(...(await abortable(options, () => ask(endpoint, checked.slice(from, from + MAX_MARKS), options))));
  return states;
}

async function ask(url: URL, marks: ReadMark[], options: UnreadOptions): Promise<UnreadState[]> {
  const reply = await post(url, options, {
    body: { marks },
    timeoutMs: TIMEOUT_MS,
    maxBytes: 2 * MAX_BODY_BYTES,
    // An outage of this route shows no stored data, so any token will do.
    isKnown: Boolean,
  });
  const { response, body, details } = reply;
  const redirected = classifyRedirect(reply, "states");
  if (redirected === "redirected") throw redirectRefusal(url, reply.outcome);
  if (redirected) throw RemudaError.client("client/access-unreachable", details, response);
  const { status, ok } = response;
  if (ok && Array.isArray(body?.states)) return body.states;
  if (status === 401) throw accessDenied("signed-out", details, response);
  if (status === 403) throw accessDenied("forbidden", details, response);
  if (status >= 500 || status === 408 || status === 429)
    throw RemudaError.client("client/access-unreachable", details, response);
  throw RemudaError.client("client/access-invalid", `${details}; this URL must serve \`unreadHandler\``, response);
}
