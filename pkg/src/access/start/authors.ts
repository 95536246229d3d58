/** Verified authors for a client of an access endpoint. */

import { certificateId, STAMP_REQUEST } from "../../authors/format.js";
import { SigningLayer } from "../../authors/signing.js";
import type { AuthorCertificate, AuthorsAnswer, CertificateSource } from "../../cbqs/author-types.js";
import type { Remuda } from "../../cbqs/page/remuda.js";
import { RemudaError } from "../../common/error.js";
import type { Renewal } from "../membership/renewal.js";
import type { AccessAnswer } from "../types.js";

/** A client that was opened with `offline` has no `renewal`. */
export function checkAuthors(remuda: Remuda, first: AccessAnswer, key: CryptoKey, renewal?: Renewal): void {
  const { streamId } = first;
  let latest = first.authors as AuthorsAnswer;
  const own = (): AuthorCertificate => latest.certificates[0] as AuthorCertificate;
  const adopt = (answer: AccessAnswer | null | undefined): void => {
    const authors = answer?.streamId === streamId && answer.authors;
    if (authors && authors.revision >= latest.revision && authors.certificates[0]?.key === own().key) latest = authors;
  };
  const source: CertificateSource = {
    async current() {
      await renewal?.reading;
      adopt(renewal?.answer);
      return latest;
    },
    fetch: renewal
      ? async (authorIds) => {
          const { authors, streamId: named } = await renewal.lookUp(authorIds);
          if (named !== streamId) throw RemudaError.client("client/stream-changed");
          if (authors) return authors;
          throw RemudaError.client("client/access-invalid", "the answer lacks `authors`; pass `authors: true`");
        }
      : null,
    store: remuda.session.table("author"),
  };
  const ids = new WeakMap<AuthorCertificate, string>();
  new SigningLayer(remuda, source, {
    key,
    user: own().user,
    async certificateId() {
      await source.current();
      const certificate = own();
      const id = ids.get(certificate) ?? (await certificateId(streamId, certificate));
      ids.set(certificate, id);
      return id;
    },
    async stamp(lane, digest) {
      if (!(await source.current()).format) return null;
      const answer = await source.fetch?.((STAMP_REQUEST + lane + digest).match(/.{32}/g) as string[]);
      if (answer?.stamp && answer.certificates[0]?.signature === own().signature) return answer.stamp;
      const cause = "the access endpoint gave no stamp; it must let this user write the lane, and pass on `authorIds`";
      throw RemudaError.client("client/snapshot-refused", cause);
    },
  });
}
