/** The `origins` of an access endpoint. They follow the rules of the provider's `--origin`. */
import { invalid } from "../../common/arguments.js";

const LABELS = /^[\w-]+(\.[\w-]+)*$/;
const HOST = /^([\w*.-]+|\[[\da-f:]+\])$/;
const WILDCARD_HOST = /^\*\.(localhost|[\w-]+(\.[\w-]+)+)$/;
/** Pages of these schemes send `Origin: null`. The last alternative is a misspelling of `https`. */
const NO_ORIGIN = /^(about|blob|data|file|javascript|(?!https?:)[htps]+):$/;

/** Returns a test for the `Origin` header of a request. */
export function originMatcher(origins: readonly string[]): (origin: string) => boolean {
  if (!Array.isArray(origins)) throw invalid("origins", "a list of URLs", origins);
  const patterns = origins.map((text) => toOrigin(text).split("*"));
  return (origin) =>
    patterns.some(([start = "", end]) =>
      end === undefined
        ? origin === start
        : origin.startsWith(start) && origin.endsWith(end) && LABELS.test(origin.slice(start.length, -end.length)),
    );
}

/** `URL.origin` is "null" for the scheme of a native shell, and every sandboxed frame sends that. */
function toOrigin(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (!url || !HOST.test(url.hostname) || NO_ORIGIN.test(url.protocol))
    throw invalid("origins", "a list of URLs such as https://example.com or capacitor://localhost", text);
  if (url.hostname.includes("*") && !WILDCARD_HOST.test(url.hostname))
    throw invalid("origins", "a list of URLs, with a wildcard only as in https://*.example.com", text);
  return `${url.protocol}//${url.host.toLowerCase()}`;
}
