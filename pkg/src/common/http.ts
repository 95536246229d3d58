/**
 * Rules shared by the HTTP requests that the package makes from JavaScript.
 * A request that refuses redirects uses `redirect: "manual"`, because with "error" Node 20 can lose its time limit.
 */
import { invalid, toUrl } from "./arguments.js";
import { concatenate } from "./concatenate.js";

export function isLoopback(hostname: string): boolean {
  return /^((.+\.)?localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}

/** Accepts HTTPS anywhere, and plain HTTP on this machine only. */
export function secureUrl(value: string | URL, name: string): URL {
  const text = toUrl(value, name);
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isLoopback(url.hostname))) return url;
  throw invalid(name, "an https:// URL, or an http:// URL on localhost", text);
}

/** For the answer to a request with `redirect: "manual"`. A browser hides its status and its target. */
export function isRedirect({ type, status }: Response): boolean {
  return type === "opaqueredirect" || (status > 300 && status < 400);
}

export function bearer(token: string | null | undefined): Record<string, string> {
  if (!token) return {};
  const isValid = typeof token === "string" && /^[!-~]+$/.test(token.trim());
  if (!isValid) throw invalid("token", "printable ASCII without spaces or a `Bearer` prefix", `this ${typeof token}`);
  return { authorization: `Bearer ${token.trim()}` };
}

/** Reads a body. Returns null as soon as it exceeds `maxBytes`. `onBytes` is called as its parts arrive. */
export async function readBounded(
  { body }: Pick<Body, "body">,
  maxBytes: number,
  onBytes?: () => void,
): Promise<Uint8Array | null> {
  const chunks: Uint8Array[] = [];
  const reader = body?.getReader();
  let length = 0;
  for (let next = await reader?.read(); next && !next.done; next = await reader?.read()) {
    length += next.value.length;
    if (length > maxBytes) {
      await reader?.cancel();
      return null;
    }
    chunks.push(next.value);
    onBytes?.();
  }
  return concatenate(chunks);
}

/** The members of a JSON object, or null for any other bytes. */
export function jsonObject(bytes: Uint8Array | null): Record<string, unknown> | null {
  try {
    const value: unknown = bytes && JSON.parse(new TextDecoder().decode(bytes));
    return typeof value === "object" ? (value as Record<string, unknown> | null) : null;
  } catch {
    return null;
  }
}
