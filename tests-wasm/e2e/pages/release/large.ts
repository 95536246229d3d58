/** Writes and reads large documents. */
import { type User, withClient, withDocument } from "./access.js";
import { SHAPES, type ShapeName, summarize } from "./large-shapes.js";

type Summary = Awaited<ReturnType<typeof summarize>>;

const EDITS = 20;

export const large = {
  /** Adds the parts from `start` to before `end`, and publishes a snapshot. */
  write: (user: User, name: ShapeName, start: number, end: number): Promise<Summary> =>
    withClient(user, (remuda) =>
      withDocument(remuda, name, async (provider) => {
        const { doc } = provider;
        const step = Math.ceil((end - start) / EDITS);
        await provider.whenSynced;
        for (let first = start; first < end; first += step) {
          doc.transact(() => {
            for (let part = first; part < Math.min(first + step, end); part++) SHAPES[name].write(doc, part);
          });
        }
        await provider.whenArchived();
        return summarize(name, doc);
      }),
    ),

  read: (user: User, name: ShapeName): Promise<Summary> =>
    withClient(user, (remuda) =>
      withDocument(remuda, name, async (provider) => {
        await provider.whenSynced;
        return summarize(name, provider.doc);
      }),
    ),
};
