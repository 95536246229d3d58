/** Who makes the edits of a page that has not connected yet, as far as the options of `connect(url)` say. */

import type { Remuda } from "../../cbqs/page/remuda.js";
import type { Sessions, UserSession } from "../../runtime/sign-out/sessions.js";
import { credentialOf } from "../credential.js";
import type { AccessOptions, FirstRead } from "../types.js";

export interface Typist {
  /** Equal for the same `user` option, or else for the same subject of the token. Undefined with a cookie. It never rejects. */
  id: Promise<string | undefined>;
  /** The URL that was passed to `connect`. */
  endpoint: string | undefined;
  /** Whether edits without an id are stored, so that a later page can ask whose they are. */
  storesAnonymous: boolean;
  /** The user's session, once the start knows its user. */
  session(): UserSession | undefined;
}

/** The members of a promise of `connect(url)`. */
export interface EarlyConnection {
  target?: unknown;
  options?: AccessOptions;
  /** The token of the first access request. */
  token?: Promise<string | null | undefined>;
  created?: Promise<Remuda>;
  firstRead?: FirstRead;
  sessions?: Sessions | undefined;
  /** Present once the first reader has shown a document. It resolves when that one has synced, or takes too long. */
  lead?: Promise<unknown>;
  /** The worker starts once this has resolved. */
  delay?: Promise<unknown>;
}

/** A document that is given the open client must find the edits that were made with its promise. */
const typists = new WeakMap<object, Typist>();

export function typistOf(connection: object & EarlyConnection): Typist {
  const typist = typists.get(connection) ?? {
    id: identify(connection),
    endpoint: endpointOf(connection),
    storesAnonymous: connection.options?.unconfirmed !== "hide",
    session: () => connection.sessions?.own,
  };
  typists.set(connection, typist);
  void connection.created?.then((client) => typists.set(client, typist));
  return typist;
}

function endpointOf({ target }: EarlyConnection): string | undefined {
  return typeof target === "string" || target instanceof URL ? String(target) : undefined;
}

async function identify(connection: EarlyConnection): Promise<string | undefined> {
  const { user, token } = connection.options ?? {};
  if (user !== undefined) return `user ${user}`;
  // A start can end before it has asked for the token. The provider reports its failure.
  const ended = Promise.allSettled([connection]).then(() => undefined);
  const sent = typeof token === "function" ? await Promise.race([connection.token, ended]) : token;
  return (await credentialOf(sent))?.[1];
}
