/** The `origins` of an access endpoint. Wildcards follow the rules of the provider's `--origin`. */
import { invalid } from "../../common/arguments.js";

const LABELS = /^[\w-]+(\.[\w-]+)*$/;
const WILDCARD_HOST = /^\*\.(localhost|[\w-]+(\.[\w-]+)+)$/;

/** Returns a test for the `Origin` header of a request. */
export function originMatcher(origins: readonly string[]): (origin: string) => boolean {
  if (!Array.isArray(origins) || !origins.every((it) => URL.canParse(it)))
    throw invalid("origins", "a list of URLs", origins);
  const patterns = origins.map((text) => {
    const { hostname, origin } = new URL(text);
    if (hostname.includes("*") && !WILDCARD_HOST.test(hostname))
      throw invalid("origins", "a list of URLs, with a wildcard only as in https://*.example.com", text);
    return origin.split("*");
  });
  return (origin) =>
    patterns.some(([start = "", end]) =>
      end === undefined
        ? origin === start
        : origin.startsWith(start) && origin.endsWith(end) && LABELS.test(origin.slice(start.length, -end.length)),
    );
}
