/** The owner's side of `deleteFile`. */

import type { FileErasure } from "../../cbqs/erasure-types.js";
import { rightsOf } from "../../cbqs/page/access.js";
import { listAll } from "../../files/manage.js";
import { Transfer } from "../../files/transfer.js";
import { nullFor } from "../base/error.js";
import type { LocatedFile } from "../provider/operator.js";
import { readErasures } from "../state/erasure-archive.js";
import { decide } from "./erase.js";
import { findFiles } from "./erasure-orders.js";
import type { Owner } from "./owner.js";

/**
 * Erases a file if the holder of `grant` may delete it (`spec/FILES.md`). `member` is that holder's tag.
 * An unknown hash is not erased, because it may be that of another member's queued file.
 */
export async function eraseFile(owner: Owner, hash: string, grant: Uint8Array, member?: string): Promise<FileErasure> {
  if (owner.chain.isIndependent || !(await owner.authorityOption()).authority) return "not-erased";
  const located = await locateFile(owner, hash);
  if (located && !mayDelete(grant, member, located)) return "denied";
  // An earlier call may have failed after it had stored the erasure.
  const file = located
    ? { hash, lane: located.lane, atMs: Date.now() }
    : (await readErasures(owner.state, await owner.state.load(), ["files"])).erasedFiles?.find(
        (erased) => erased.hash === hash,
      );
  if (!file) return "not-erased";
  // Without the operator token, the erasure stays in the state until a command posts its order.
  const goneAtMs = await decide(owner, { erasedFiles: [file] }).catch(nullFor("admin/operator-token"));
  return goneAtMs === null ? "not-erased" : "erased";
}

async function locateFile(owner: Owner, hash: string): Promise<LocatedFile | null> {
  const found = await findFiles(owner, [hash]).catch(nullFor("admin/operator-token"));
  if (found) return found[0] ?? null;
  return owner.withClient(async (remuda) => {
    const { value: next } = await listAll(new Transfer(remuda, {}), hash).next();
    return next?.hash === hash ? next : null;
  });
}

function mayDelete(grant: Uint8Array, member: string | undefined, file: LocatedFile): boolean {
  const { verbs, lanes } = rightsOf("", grant);
  const isOwn = file.member === member && verbs.includes("APPEND");
  const isModerator = verbs.includes("LANE_ADMIN") && verbs.includes("GROUP_ADMIN");
  return (lanes === "all" || lanes.includes(file.lane)) && (isOwn || isModerator);
}
