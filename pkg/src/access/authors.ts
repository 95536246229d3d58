/** Verified authors for a client of an access endpoint. `connect(url)` loads it only for a stream with `authors`. */

import type { CertificateSource, Known } from "../authors/directory.js";
import { certificateId } from "../authors/format.js";
import { AuthorLayer } from "../authors/layer.js";
import type { AuthorCertificate, AuthorsAnswer } from "../cbqs/author-types.js";
import type { Remuda } from "../cbqs/remuda.js";
import { RemudaError } from "../common/error.js";
import { userPrefix, withVaultStore } from "../keys/member-vault.js";
import type { AccessCache } from "./cache.js";
import type { AccessAnswer } from "./types.js";

const LOOKUP_TIMEOUT_MS = 5_000;

/** An open client's link to its endpoint. A client that was opened with `offline` has none. */
export interface Endpoint {
  /** This tab's latest answer. */
  renewal: { answer: AccessAnswer };
  /** Has the latest answer of the tab that holds the connection. */
  cache: AccessCache | null;
  request(timeoutMs: number, more: object): Promise<AccessAnswer>;
}

export function checkAuthors(remuda: Remuda, first: AccessAnswer, key: CryptoKey, endpoint?: Endpoint): void {
  const { streamId } = first;
  let latest = first.authors as AuthorsAnswer;
  const own = (): AuthorCertificate => latest.certificates[0] as AuthorCertificate;
  const adopt = (answer: AccessAnswer | null | undefined): void => {
    const authors = answer?.streamId === streamId && answer.authors;
    if (authors && authors.revision > latest.revision && authors.certificates[0]?.key === own().key) latest = authors;
  };
  // A removal voids every grant, so the connection opens anew after another tab has stored the next answer.
  let reading: Promise<void> | undefined;
  let wasOpen = false;
  remuda.addEventListener("status", ({ detail: { connection } }) => {
    if (connection === "open" && !wasOpen)
      reading = endpoint?.cache?.get("current").then(adopt, (thrown: unknown) => remuda.report(thrown));
    wasOpen = connection === "open";
  });
  const source: CertificateSource = {
    async current() {
      await reading;
      adopt(endpoint?.renewal.answer);
      return latest;
    },
    fetch: endpoint
      ? async (authorIds) => {
          const { authors, streamId: named } = await endpoint.request(LOOKUP_TIMEOUT_MS, { authorIds });
          if (named !== streamId) throw RemudaError.client("client/stream-changed");
          if (authors) return authors;
          throw RemudaError.client("client/access-invalid", "the answer lacks `authors`; pass `authors: true`");
        }
      : null,
    ...(remuda.setup.options.storage !== "memory" && { store: certificateStore(remuda) }),
  };
  const ids = new WeakMap<AuthorCertificate, string>();
  remuda.worker.layer = new AuthorLayer(remuda, source, {
    key,
    async certificateId() {
      await source.current();
      const certificate = own();
      const id = ids.get(certificate) ?? (await certificateId(streamId, certificate));
      ids.set(certificate, id);
      return id;
    },
  });
}

/** Signing out deletes these entries. */
function certificateStore({ setup }: Remuda): NonNullable<CertificateSource["store"]> {
  const { database, user, streamId } = setup.options;
  const prefix = `${userPrefix(database, user)}author:${streamId}:`;
  return {
    get: (id) => withVaultStore((store) => store.get(prefix + id), setup.profile) as Promise<Known | undefined>,
    put: (id, known) => withVaultStore((store) => store.put(prefix + id, { version: 1, ...known }), setup.profile),
  };
}
