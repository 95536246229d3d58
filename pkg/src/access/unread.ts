/** A page's request to `StreamSet.unreadHandler`. */
import { abortable } from "../common/abort.js";
import { invalid } from "../common/arguments.js";
import { describe } from "../common/common-error.js";
import { RemudaError } from "../common/error.js";
import { bearer, jsonObject, readBounded, secureUrl } from "../common/http.js";
import { isSignInPage } from "./endpoint.js";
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
    states.push(...(await abortable(options, () => post(endpoint, checked.slice(from, from + MAX_MARKS), options))));
  return states;
}

async function post(url: URL, marks: ReadMark[], options: UnreadOptions): Promise<UnreadState[]> {
  const { token, credentials = "same-origin" } = options;
  // The query may hold a secret.
  const [place, signal] = [url.origin + url.pathname, AbortSignal.timeout(TIMEOUT_MS)];
  let response: Response;
  let bytes: Uint8Array | null;
  try {
    const sent = typeof token === "function" ? await abortable({ signal }, token) : token;
    const headers = { "content-type": "application/json", ...bearer(sent) };
    response = await fetch(url.href, { method: "POST", headers, body: JSON.stringify({ marks }), credentials, signal });
    bytes = await readBounded(response, 2 * MAX_BODY_BYTES);
  } catch (thrown) {
    if (RemudaError.is(thrown)) throw thrown;
    throw RemudaError.client("client/access-unreachable", `${place}: ${describe(thrown)}`, thrown);
  }
  const [{ status, ok }, body] = [response, jsonObject(bytes)];
  if (ok && Array.isArray(body?.states)) return body.states;
  if (response.redirected && !body?.code)
    throw isSignInPage(url, response, bytes)
      ? RemudaError.client("client/access-denied", `${place} redirects, probably to a sign-in page`, response)
      : RemudaError.client("client/access-unreachable", `${place} redirects to another page`, response);
  const details = `${place}: HTTP ${status}${typeof body?.message === "string" ? `: ${body.message.slice(0, 300)}` : ""}`;
  if (status === 401 || status === 403) throw RemudaError.client("client/access-denied", details, response);
  if (status >= 500 || status === 408 || status === 429)
    throw RemudaError.client("client/access-unreachable", details, response);
  throw RemudaError.client("client/access-invalid", `${details}; this URL must serve \`unreadHandler\``, response);
}
