/** The stream of each space and of each guest link. A stream is created when it is first needed. */
import { createStream, deleteStream, openStream, RemudaError, recoverStream } from "remuda/admin";
import { Enforcer } from "./enforcer.mjs";
import { shareStreamName } from "./shares.mjs";
import { admittedDevices, HOME, spaceOf, streamNameOf } from "./spaces.mjs";

/**
 * @import { OwnerOptions, StreamAdmin } from "remuda/admin"
 * @import { Share } from "./roster.mjs"
 * @import { Team } from "./team.mjs"
 * @typedef {{ stream: StreamAdmin, enforcer: Enforcer }} OpenSpace
 */

const SHARE_RETENTION_MS = 86_400_000;

/** @type {<T>(known: Map<string, Promise<T>>, id: string, open: () => Promise<T>) => Promise<T>} Forgets a failure. */
function openOnce(known, id, open) {
  const forget = (/** @type {unknown} */ error) => {
    known.delete(id);
    throw error;
  };
  const opening = known.get(id) ?? open().catch(forget);
  known.set(id, opening);
  return opening;
}

/** @type {(error: unknown) => null} Throws any other error than that of a stream which the provider lacks. */
export function nullIfGone(error) {
  if (["admin/no-stream", "admin/stream-lost"].includes(RemudaError.from(error).code)) return null;
  throw error;
}

export class Streams {
  #team;
  #owner;
  /** @type {Map<string, Promise<OpenSpace>>} */
  #spaces = new Map();
  /** @type {Map<string, Promise<StreamAdmin>>} */
  #shares = new Map();

  /**
   * @param {Team} team
   * @param {OwnerOptions} owner
   * @param {OpenSpace} home
   */
  constructor(team, owner, home) {
    this.#team = team;
    this.#owner = { ...owner, authors: true };
    this.#spaces.set(HOME, Promise.resolve(home));
  }

  /** @type {(first?: string) => import("./documents.js").SpaceStreams} */
  listSpaces(first = HOME) {
    const { spaces = [], deletedSpaces = [], deletions = [] } = this.#team.roster;
    const deletedBy = new Map(deletions.flatMap((item) => ("page" in item ? [[item.page, item.by]] : [])));
    return {
      ids: [...new Set([first, HOME, ...spaces.map(({ id }) => id)])],
      deletedSpaces,
      deletedPages: new Set(deletedBy.keys()),
      deletedBy,
      deletedFiles: new Set(
        deletions.flatMap((item) => ("file" in item && item.formerLanes?.map((lane) => `${lane} ${item.file}`)) || []),
      ),
      storeForwarding: (id, lane, sealed) =>
        this.#team.update((roster) => {
          const forwardings = roster.deletedSpaces?.find((space) => space.id === id)?.forwardings;
          if (forwardings) forwardings[lane] = sealed;
        }),
      streamOf: (id) => this.ofSpace(id),
    };
  }

  /** @type {(id: string) => Promise<StreamAdmin>} Resolves once the provider enforces the space's members. */
  async ofSpace(id) {
    const { stream, enforcer } = await openOnce(this.#spaces, id, () => this.#openSpace(id));
    await enforcer.settle();
    return stream;
  }

  /** @type {(options?: { all?: boolean }) => Promise<void>} Applies stored changes. A failing space holds up no other. */
  async settle({ all = false } = {}) {
    const due = this.#team.roster.spaces?.filter(({ pending }) => all || pending) ?? [];
    /** @type {unknown[]} */
    const errors = [];
    for (const id of [HOME, ...due.map((space) => space.id)])
      await this.ofSpace(id).catch((error) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  /** @type {(share: Share) => Promise<StreamAdmin>} */
  ofShare(share) {
    return openOnce(this.#shares, share.id, () => {
      this.#noteStream(share, true);
      // The stream holds only a copy, so it needs no longer retention.
      const config = { ...this.#team.roster.storage, retentionMs: SHARE_RETENTION_MS };
      return createStream({ ...this.#owner, name: shareStreamName(share), config });
    });
  }

  /** @type {(share: Share) => Promise<void>} */
  async deleteShare(share) {
    // A creation that is still running would leave its stream behind.
    await Promise.allSettled([this.#shares.get(share.id)]);
    await this.#delete(shareStreamName(share));
    this.#shares.delete(share.id);
    this.#noteStream(share, false);
  }

  /** @type {(id: string) => Promise<StreamAdmin | null>} For the server alone. Null once the stream is gone. */
  ofDeletedSpace(id) {
    return openStream({ ...this.#owner, name: streamNameOf(id) }).catch(nullIfGone);
  }

  /** @type {(id: string) => Promise<void>} Call it after the space has left the roster. */
  async deleteSpace(id) {
    await Promise.allSettled([this.#spaces.get(id)]);
    await this.#delete(streamNameOf(id));
    this.#spaces.delete(id);
  }

  /** @type {(name: string) => Promise<void>} */
  async #delete(name) {
    await deleteStream({ ...this.#owner, name }).catch((error) => {
      if (RemudaError.from(error).code !== "admin/no-stream") throw error;
    });
  }

  /** @type {(share: Share, hasStream: boolean) => void} */
  #noteStream({ id }, hasStream) {
    this.#team.update(({ shares = [] }) => {
      for (const share of shares) if (share.id === id) share.hasStream = hasStream;
    });
  }

  /** @type {(id: string) => Promise<OpenSpace>} */
  async #openSpace(id) {
    const { roster } = this.#team;
    const options = { ...this.#owner, name: streamNameOf(id) };
    let stream = await createStream({ ...options, config: roster.storage ?? {} });
    // Browsers bring their pages only to a successor, and former members may hold the keys of the forgotten stream.
    if (stream.streamId === spaceOf(roster, id).forgottenStream) {
      const add = admittedDevices(roster, id);
      stream = (await recoverStream({ ...options, add, confirm: () => true })).stream;
    }
    return { stream, enforcer: new Enforcer(this.#team, stream, id) };
  }
}
