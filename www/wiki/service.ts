/** Client of the wiki's service, which admits members (CIP-39 §16.2). The team server and the demo provider both offer it. */

export interface Info {
  /** A demo admits every visitor. A team wiki needs an invite. */
  kind: "demo" | "team";
  title: string;
  /** The demo's ready-made lanes: the tree, the cursors, then pages. Empty for a team wiki. */
  lanes: string[];
  /** Present if the wiki has sign-in through OpenID Connect. */
  signIn?: SignInInfo;
}

export interface SignInInfo {
  host: string;
  /** Whether some accounts join without an invite. */
  admitsNew: boolean;
}

export type Role = "owner" | "editor" | "reader";

/** How a device was admitted. */
export type Origin = "invite" | "link" | "owner" | "recovery" | "account";

export interface Device {
  id: string;
  label: string;
  origin: Origin;
  addedAtMs: number;
  seenAtMs: number;
}

/** A person. The demo has none of the optional fields. */
export interface Member {
  /** The person's id, which is the key of their first device. */
  holderKey: string;
  name: string;
  hpkeKey: string;
  addedAtMs: number;
  removedAtMs: number | null;
  isOwner?: boolean;
  role?: Role;
  /** The stream's user for each device that the person has ever had. */
  users?: string[];
  /** This and the next two fields are sent only to the person and to owners. */
  devices?: Device[];
  account?: string | null;
  hasRecoveryCode?: boolean;
}

/** The id of the space of all members. */
export const HOME = "wiki";

/** The start of a space's `access` and `trust` routes. */
export const pathOfSpace = (id: string): string => (id === HOME ? "" : `spaces/${id}/`);

/** A private space, as one of its members sees it. */
export interface SpaceInfo {
  id: string;
  name: string;
  /** Null once this member has left. */
  role: Role | null;
  members: Record<string, Role>;
  mayManage: boolean;
}

export interface SpaceChange {
  name?: string;
  /** Null takes a person out. Other members stay as they are. */
  members: Record<string, Role | null>;
}

/** A move that the server has not finished. */
export interface MoveInfo {
  id: string;
  from: string;
  page: string;
  error: string | null;
}

/** A move has `ended` if it was stopped, or if another move took its page first. */
export interface MoveState {
  state: "moving" | "moved" | "ended";
  error: string | null;
}

/** A guest link. Only its maker gets its `code`. */
export interface ShareInfo {
  id: string;
  page: string;
  person: string;
  expiresAtMs: number | null;
  code: string | null;
}

/** `offline` also asks for a refresh token. `silent` only confirms a member's account, and shows the member nothing. */
export type SignInMode = "offline" | "online" | "silent";

export type Keys = Pick<Member, "holderKey" | "hpkeKey">;

/** What the service knows about the calling browser. The demo sends only `member`. */
export interface Session {
  member: Member;
  device?: string;
  members?: Member[];
  receipt?: string;
  info?: Info;
  spaces?: SpaceInfo[];
  /** The ids of the member's former spaces that were deleted. */
  deletedSpaces?: string[];
  /** The person who deleted each of those spaces, if that is known. */
  spacesDeletedBy?: Record<string, string>;
  moves?: MoveInfo[];
  /** The present generation of each space's tree, once the server knows it. */
  trees?: Record<string, number>;
  /** How full the fullest budget of the member's spaces is. It is absent below 80%. */
  storagePercent?: number | undefined;
  /** Changes with the spaces, the moves, `storagePercent` and the receipt. */
  revision?: string;
}

/** `status` is 0 when the service did not answer. */
export class ServiceError extends Error {
  constructor(
    readonly status: number,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]): boolean =>
  error instanceof ServiceError && statuses.includes(error.status);

const TIMEOUT_MS = 30_000;
/** `connect` waits 30 s for the token, which follows this request. A page that starts without it cannot send its edits. */
const SESSION_TIMEOUT_MS = 20_000;
/** The server may have to read every page of the space, to see which files they use. */
const DELETION_TIMEOUT_MS = 10 * 60_000;
const UPLOAD_TIMEOUT_MS = 30 * 60_000;
const BLOB_CACHE = "remuda-wiki-blobs";

export class Service {
  constructor(
    readonly node: string,
    readonly token?: string,
  ) {}

  async info(): Promise<Info> {
    return (await this.#request("GET", "wiki")).json();
  }

  /** Joins with an invite, a device link or a recovery code. Without one, it changes a member's own name. */
  async join(profile: Keys & { name: string }, invite: string | null = null): Promise<Session> {
    return (await this.#request("POST", "join", { ...profile, invite })).json();
  }

  async members(): Promise<Member[]> {
    return (await (await this.#request("GET", "members")).json()).members;
  }

  /** Voids the member's grants and changes the key. */
  async remove(holderKey: string): Promise<void> {
    await this.#request("DELETE", `members/${holderKey}`);
  }

  async readmit({ holderKey, name, hpkeKey }: Member): Promise<void> {
    await this.#request("PUT", `members/${holderKey}`, { name, hpkeKey });
  }

  // Team wiki only.

  async session(receipt: string | null): Promise<Session> {
    return (await this.#request("POST", "session", { receipt }, {}, SESSION_TIMEOUT_MS)).json();
  }

  async beginSignIn(keys: Keys, mode: SignInMode): Promise<{ url: string; state: string }> {
    return (await this.#request("POST", "oidc/begin", { ...keys, mode })).json();
  }

  async finishSignIn(keys: Keys, query: string): Promise<Session> {
    return (await this.#request("POST", "oidc/finish", { ...keys, query })).json();
  }

  async invite(role: Role): Promise<string> {
    return (await (await this.#request("POST", "invites", { role })).json()).invite;
  }

  async deviceLink(member: string): Promise<string> {
    return (await (await this.#request("POST", `members/${member}/device-link`)).json()).code;
  }

  async newRecoveryCode(): Promise<string> {
    return (await (await this.#request("POST", "recovery-code")).json()).code;
  }

  async revokeDevice(id: string): Promise<void> {
    await this.#request("DELETE", `devices/${id}`);
  }

  /** Revokes the device whose token has this hash. It needs no token. */
  async signOut(tokenHash: string): Promise<void> {
    await this.#request("POST", "sign-outs", { tokenHash });
  }

  async setRole(member: string, role: Role): Promise<void> {
    await this.#request("PUT", `members/${member}/role`, { role });
  }

  async unlinkAccount(member: string): Promise<void> {
    await this.#request("DELETE", `members/${member}/account`);
  }

  /** The trust root for an audit, as the wiki server knows it. */
  async trust(space: string): Promise<{ providerKey: string; authority: string; streamId: string; context: string }> {
    return (await this.#request("GET", `${pathOfSpace(space)}trust`)).json();
  }

  async cancelInvites(): Promise<void> {
    await this.#request("DELETE", "invites");
  }

  async revision(): Promise<string> {
    return (await (await this.#request("GET", "revision")).json()).revision;
  }

  /** Returns the space's id. */
  async createSpace(settings: SpaceChange): Promise<string> {
    return (await (await this.#request("POST", "spaces", settings)).json()).id;
  }

  async changeSpace(id: string, change: SpaceChange): Promise<void> {
    await this.#request("PATCH", `spaces/${id}`, change);
  }

  async deleteSpace(id: string): Promise<void> {
    await this.#request("DELETE", `spaces/${id}`, undefined, {}, DELETION_TIMEOUT_MS);
  }

  /** Deletes an archived page and the pages below it. */
  async deletePage(space: string, lane: string): Promise<void> {
    await this.#request("DELETE", `spaces/${space}/pages/${lane}`, undefined, {}, DELETION_TIMEOUT_MS);
  }

  async deleteFile(space: string, id: string): Promise<void> {
    await this.#request("DELETE", `spaces/${space}/files/${id}`, undefined, {}, DELETION_TIMEOUT_MS);
  }

  /** Gives the server a file that a restore has lost. A reader may do that too. */
  async returnFile(space: string, id: string, content: Blob): Promise<void> {
    await this.#request("PUT", `spaces/${space}/files/${id}`, content, {}, UPLOAD_TIMEOUT_MS);
  }

  /** Returns the id of the move, which the server has stored but not finished. Only the guest links in `shares` follow. */
  async move(from: string, page: string, to: string, shares?: string[]): Promise<string> {
    return (await (await this.#request("POST", `spaces/${from}/moves`, { page, to, shares })).json()).id;
  }

  async moveState(id: string): Promise<MoveState> {
    return (await this.#request("GET", `moves/${id}`)).json();
  }

  /** The server then looks for originals of moved pages in the space. */
  async eraseOriginals(space: string): Promise<void> {
    await this.#request("POST", `spaces/${space}/erase-originals`);
  }

  async giveUpMove(id: string): Promise<void> {
    await this.#request("DELETE", `moves/${id}`);
  }

  async shares(space: string): Promise<ShareInfo[]> {
    return (await (await this.#request("GET", `spaces/${space}/shares`)).json()).shares;
  }

  async share(space: string, page: string, lifeMs: number | null): Promise<void> {
    await this.#request("POST", `spaces/${space}/shares`, { page, lifeMs });
  }

  async revokeShare(id: string): Promise<void> {
    await this.#request("DELETE", `shares/${id}`);
  }

  /** The token is the code of a guest link. Resolves to the lane of the page's copy, once that is current. */
  async visitAsGuest(): Promise<string> {
    return (await (await this.#request("GET", "guest")).json()).lane;
  }

  // Demo only.

  async value<T>(name: string): Promise<{ value: T; version: string } | null> {
    try {
      const response = await this.#request("GET", `values/${name}`);
      return { value: await response.json(), version: response.headers.get("etag") ?? "" };
    } catch (error) {
      if (hasStatus(error, 404)) return null;
      throw error;
    }
  }

  /** Replaces `version` of a value. Returns false if another member wrote first. */
  async setValue(name: string, value: unknown, version: string | null): Promise<boolean> {
    try {
      await this.#request("PUT", `values/${name}`, value, version ? { "if-match": version } : { "if-none-match": "*" });
      return true;
    } catch (error) {
      if (hasStatus(error, 412)) return false;
      throw error;
    }
  }

  /** The ids of the comments that this member has read on any device. */
  async readComments(): Promise<string[]> {
    return (await (await this.#request("GET", "read-comments")).json()).ids;
  }

  async addReadComments(ids: string[]): Promise<void> {
    await this.#request("POST", "read-comments", { ids });
  }

  /** The keys of snapshots written by release c33c22d, indexed by generation. */
  async snapshotKeys(holderKey: string): Promise<string[]> {
    return (await this.#request("GET", `members/${holderKey}/snapshot-keys`)).json();
  }

  /** Blobs never change, so each is fetched once. */
  async blob(hash: string): Promise<Blob> {
    const cache = await caches.open(BLOB_CACHE);
    const address = `${this.node}/app/blobs/${hash}`;
    const cached = await cache.match(address);
    const response = cached ?? (await this.#request("GET", `blobs/${hash}`));
    if (!cached) await cache.put(address, response.clone());
    return response.blob();
  }

  async #request(
    method: string,
    path: string,
    body?: unknown,
    headers: Record<string, string> = {},
    timeoutMs = TIMEOUT_MS,
  ): Promise<Response> {
    const isJson = body !== undefined && !(body instanceof Blob);
    const response = await fetch(`${this.node}/app/${path}`, {
      method,
      headers: {
        ...(isJson && { "content-type": "application/json" }),
        ...(this.token && { authorization: `Bearer ${this.token}` }),
        ...headers,
      },
      body: isJson ? JSON.stringify(body) : ((body as Blob | undefined) ?? null),
      signal: AbortSignal.timeout(timeoutMs),
    }).catch((cause: unknown) => {
      throw new ServiceError(0, `${this.node} does not answer. Check your connection and try again.`, { cause });
    });
    if (response.ok) return response;
    const reason = response.headers.get("content-type")?.startsWith("text/plain") && (await response.text());
    throw new ServiceError(response.status, reason || `${this.node} answered with HTTP ${response.status}.`);
  }
}
