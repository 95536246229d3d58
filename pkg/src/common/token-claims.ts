/** The unverified claims of a JSON Web Token. Any other token has none. */
export function claimsOf(token: string): { iss?: unknown; sub?: unknown } {
  try {
    return JSON.parse(atob(`${token.split(".")[1]}`.replaceAll("-", "+").replaceAll("_", "/"))) ?? {};
  } catch {
    return {};
  }
}
