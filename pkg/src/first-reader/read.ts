/** Verifies and decrypts a document's opening answer in the page, while the client loads. `crate/wasm/reader` makes each check. */
import init, { Opened } from "../../generated/reader/remuda_reader.js";
import type { FreshAccess } from "../access/types.js";
import type { AuthorsAnswer } from "../cbqs/author-types.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { decompress } from "../cbqs/store/compression.js";
import { bytesToHex } from "../common/hex.js";
import { compile } from "../common/wasm.js";
import type { Contents, LaneName } from "../documents/bundle.js";
import { unpack } from "../documents/content.js";
import type { Entry } from "../documents/message.js";
import { encodeAccess, encodeCertificate } from "./input.js";

/** An honest provider's bundle is smaller. The reader blocks the page, so it leaves a larger one to the worker. */
const MAX_BYTES = 8 << 20;
const NOTHING = new Uint8Array();

let loading: Promise<boolean> | undefined;

/** Resolves to whether the module has loaded. A page without it only shows its documents later, so it tries once. */
export function loadReader(url: URL): Promise<boolean> {
  loading ??= compile(url)
    .then((module) => init({ module_or_path: module }))
    .then(Boolean, () => false);
  return loading;
}

/** Content whose signatures, proofs and authors are verified. Batches may be missing. */
export interface FirstContent {
  lane: string;
  snapshot: Uint8Array | undefined;
  records: Entry[];
}

/**
 * Gives nothing, or throws, unless all of `contents` passes. The client checks the same bytes later, and reports what is wrong.
 */
export async function readFirst(
  client: Remuda,
  access: FreshAccess,
  name: LaneName,
  { snapshot, page = NOTHING }: Contents,
): Promise<FirstContent | undefined> {
  const file = snapshot ?? NOTHING;
  if (file.length + page.length > MAX_BYTES) return;
  const opened = Opened.verify(encodeAccess(access.answer, access.facts, name), file, page);
  if (!opened) return;
  try {
    opened.swap(await decompress(opened.swap(NOTHING)));
    await admitSigners(client, access, opened);
    const packed = opened.entries();
    const records = packed && unpack(packed);
    return records && { lane: bytesToHex(opened.lane()), snapshot: snapshot && records.shift()?.[0], records };
  } finally {
    opened.free();
  }
}

/** Gives the module the certificates that the content names, and stores them for the client. */
async function admitSigners(client: Remuda, { answer, lookUp }: FreshAccess, opened: Opened): Promise<void> {
  if (!answer.authors) return;
  const missing = new Set(bytesToHex(opened.signers()).match(/.{32}/g));
  const admit = ({ certificates, revision }: AuthorsAnswer): void => {
    for (const certificate of certificates) {
      const id = bytesToHex(opened.admit(encodeCertificate(certificate)) ?? NOTHING);
      // The client asks again for a certificate whose write has failed.
      if (missing.delete(id) && !client.port.isClosed)
        void Promise.allSettled([client.session.table("author").add(id, { version: 1, ...certificate, revision })]);
    }
  };
  admit(answer.authors);
  if (missing.size === 0) return;
  const { authors, streamId } = await lookUp([...missing]);
  if (authors && streamId === answer.streamId) admit(authors);
}
