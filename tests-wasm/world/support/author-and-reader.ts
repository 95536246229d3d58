/** An author and a reader of documents, in one Node process. */
import type { Remuda } from "remuda";
import type { ProviderOptions } from "remuda/yjs";
import { type Page, startTeam } from "./team.js";
import type { World } from "./world.js";

export function gate(): { opened: Promise<void>; open(): void } {
  let open: () => void;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

/** Appends so many records to another lane that a reader uses the lane index instead of a replay. */
export async function fill(remuda: Remuda): Promise<void> {
  const filler = Array.from({ length: 300 }, () => remuda.append({ lane: "other", payload: "x", ordered: false }));
  await Promise.all((await Promise.all(filler)).map((ticket) => ticket.durable));
}

/** Collects the codes of a document's `connection-error` events. */
export function errorsOf(page: Page, codes: string[] = []): string[] {
  page.on("connection-error", ({ code }) => codes.push(code));
  return codes;
}

export async function startAuthorAndReader(world: World) {
  const team = await startTeam(world);
  const [author, reader] = [await team.join("author"), await team.join("reader")];
  const open = (remuda: Remuda, room: string, options?: ProviderOptions): Page =>
    team.open(remuda, room, { presence: false, ...options });
  /** Each of these edits can be applied without the others. */
  const mark = async (name: string): Promise<void> => {
    const page = open(author, "page");
    page.doc.getMap("marks").set(name, true);
    await page.whenDurable();
  };
  return { team, author, reader, open, mark };
}
