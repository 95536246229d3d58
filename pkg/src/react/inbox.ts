import { useEffect, useMemo, useSyncExternalStore } from "react";
import type { Parse } from "../cbqs/messages/message.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { RemudaError } from "../common/error.js";
import { checkLanes, type Inbox, type InboxRow } from "../inbox/inbox.js";
import { InboxLanes } from "../inbox/lanes.js";
import { drawSoon } from "./draw.js";
import { notOpen, useLatestParse } from "./messages.js";

/** The rows of an inbox, and its state. */
export interface InboxView<T> extends Pick<Inbox<T>, "rows" | "caughtUp" | "markRead"> {
  /** The failure that has ended the inbox. */
  error: RemudaError | null;
}

const NOTHING: InboxView<never> = { rows: [], caughtUp: false, error: null, markRead: notOpen };

/** Follows an inbox while the component is mounted. Pass null while the client is not open yet. A new list of lanes keeps the other rows. */
export function useInbox<T = unknown>(
  remuda: Remuda | null,
  lanes: readonly string[],
  { parse }: { parse?: Parse<T> } = {},
): InboxView<T> {
  const parseLatest = useLatestParse(parse);
  const view = useMemo(() => new View(remuda, parseLatest), [remuda, parseLatest]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: A list that is written anew in each render is the same list.
  useEffect(() => view.setLanes(lanes), [view, JSON.stringify(lanes)]);
  return useSyncExternalStore(view.subscribe, view.read, () => NOTHING);
}

/** An inbox as a store of React. */
class View<T> {
  #state: InboxView<T> = NOTHING;
  #wanted: readonly string[] | undefined;
  /** Gives the open inbox the wanted lanes. */
  #sync: (() => void) | undefined;

  constructor(
    private readonly remuda: Remuda | null,
    private readonly parse: Parse<T>,
  ) {}

  readonly read = (): InboxView<T> => this.#state;

  readonly subscribe = (changed: () => void): (() => void) => {
    const { remuda } = this;
    if (!remuda) return () => undefined;
    let isOpen = true;
    let error: RemudaError | null = null;
    let isFollowed = false;
    const markRead: InboxView<T>["markRead"] = (lane, position) => inbox.markRead(lane, position);
    const show = (): void => {
      if (!isOpen) return;
      const rows: readonly InboxRow<T>[] = inbox.rows();
      this.#state = { rows, caughtUp: inbox.isCaughtUp, error, markRead };
      changed();
    };
    const fail = (thrown: unknown): void => {
      error = RemudaError.from(thrown);
      drawSoon(remuda, show);
    };
    const inbox = new InboxLanes(remuda, this.parse, () => drawSoon(remuda, show));
    const sync = async (given: readonly string[]): Promise<void> => {
      const wanted = new Set(checkLanes(remuda, given));
      inbox.remove(inbox.names.filter((name) => !wanted.has(name)));
      await inbox.add([...wanted]);
      if (isFollowed) return;
      isFollowed = true;
      await inbox.follow();
    };
    this.#sync = () => void (this.#wanted && sync(this.#wanted).catch(fail));
    this.#sync();
    return () => {
      isOpen = false;
      this.#sync = undefined;
      inbox.stop();
    };
  };

  setLanes(lanes: readonly string[]): void {
    this.#wanted = lanes;
    this.#sync?.();
  }
}
