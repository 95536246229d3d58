/// <reference types="node" />
/** What the clients in a folder's thread share. The application's thread holds the folder's lock for them. */

import type { WorkerOptions } from "../cbqs/options.js";
import type { StreamService } from "../cbqs/worker/service.js";
import { UserStore } from "../keys/user-store.js";
import { installGlobally, SqliteFactory } from "../node/storage/factory.js";
import { ThreadLocks } from "../node/storage/locks.js";
import type { Location } from "../node/storage/sqlite.js";
import type { Channel, Origin } from "../runtime/leader.js";
import { Deduplication } from "./deduplication.js";
import { SentMessages } from "./sent-messages.js";

export class ThreadStorage {
  readonly #factory: SqliteFactory;
  readonly #locks = new ThreadLocks();
  readonly #sent: SentMessages;
  /** By user and session, then by stream. */
  readonly #outboxes = new Map<string, Map<string, Deduplication>>();

  /** Gives this thread the globals that a browser's worker has. */
  constructor(private readonly location: Location) {
    this.#factory = new SqliteFactory(location);
    this.#sent = new SentMessages(location);
    installGlobally(this.#factory);
    Object.assign(globalThis, { needsExtractableKeys: true });
    Object.defineProperty(globalThis, "navigator", { value: { locks: this.#locks } });
  }

  /** The locks and channels of one client. Node shares channels among all threads, so their names include the folder. */
  origin(ended: Promise<void>): Origin {
    return {
      locks: this.#locks.until(ended),
      channel: (name) => new BroadcastChannel(JSON.stringify([this.location.folder, name])) as Channel,
    };
  }

  deduplicate(service: StreamService, options: WorkerOptions): Promise<void> {
    const [user, stream] = [new UserStore(options).id, service.key];
    const streams = this.#outboxes.get(user + options.session) ?? new Map<string, Deduplication>();
    const deduplication = streams.get(stream) ?? new Deduplication(this.#sent, { user, stream });
    this.#outboxes.set(user + options.session, streams.set(stream, deduplication));
    return deduplication.attach(service);
  }

  async close(): Promise<void> {
    await this.#factory.idle();
    this.#factory.closeFiles();
    this.#sent.close();
  }
}
