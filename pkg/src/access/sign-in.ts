/** Whether there is evidence that a sign-in has ended. A renewed cookie or token is none. */

import type { AccessAnswer } from "./types.js";

interface Earlier extends Pick<AccessAnswer, "signIn" | "isSignedOut"> {
  user?: string | undefined;
}

/** The evidence is another user, another `sessionId`, or a 401 after which the same `sessionId` has not returned. */
export function continuesSignIn({ user, signIn, isSignedOut }: Earlier, after: AccessAnswer): boolean {
  if (user !== after.user) return false;
  return signIn && after.signIn && signIn.name === after.signIn.name
    ? signIn.digest === after.signIn.digest
    : !isSignedOut;
}
