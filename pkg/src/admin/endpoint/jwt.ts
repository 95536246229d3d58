/** The build bundles this module with its library, so that a page without a bundler can load it. */
import { SignJWT } from "jose/jwt/sign";

/** Signs a JSON Web Token with HS256. */
export function signJwt(claims: Record<string, string | number>, secret: Uint8Array): Promise<string> {
  return new SignJWT(claims).setProtectedHeader({ alg: "HS256", typ: "JWT" }).sign(secret);
}
