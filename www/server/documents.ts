/** Opens spaces as their owner, for moves and guest links. The tasks of one space share its client and its tree. */
import type { StreamAdmin } from "remuda/admin";
import { type Move, movePages } from "../wiki/sharing/move-pages.js";
import { SpaceClient } from "../wiki/sharing/space-client.js";
import { Mirror } from "./mirror.js";

export class Documents {
  readonly #open = new Map<StreamAdmin, { client: Promise<SpaceClient>; tasks: number }>();

  move(from: StreamAdmin, to: StreamAdmin, move: Move): Promise<void> {
    return this.#use(from, (source) => this.#use(to, (target) => movePages(source, target, move)));
  }

  mirror(from: StreamAdmin, page: string, to: StreamAdmin, mayPublish: () => boolean): Mirror {
    return new Mirror((task) => this.#use(from, task), page, to, mayPublish);
  }

  async #use(stream: StreamAdmin, task: (client: SpaceClient) => Promise<void>): Promise<void> {
    const entry = this.#open.get(stream) ?? { client: stream.connect().then((it) => new SpaceClient(it)), tasks: 0 };
    const retire = (): unknown => this.#open.get(stream) === entry && this.#open.delete(stream);
    this.#open.set(stream, entry);
    entry.tasks++;
    try {
      await task(await entry.client);
    } catch (error) {
      // The client may have halted, so the next task gets a new one.
      retire();
      throw error;
    } finally {
      entry.tasks--;
      if (entry.tasks === 0) {
        retire();
        await (await entry.client).close();
      }
    }
  }
}
