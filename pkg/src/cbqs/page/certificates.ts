/** The page's answers to the worker's `CertificateEndpoint`. */
import { authorTimeMs } from "../../common/message-id.js";
import { invoke, type Methods } from "../../runtime/rpc.js";
import type { AuthorsAnswer, CertificateSource, StoredCertificate } from "../author-types.js";
import type { Remuda } from "./remuda.js";

export function answerForAuthors(remuda: Remuda, name: string, argument: unknown): unknown {
  const source = remuda.session.authors?.source;
  return invoke(source ? methodsOf(remuda, source) : {}, name, [argument]);
}

function methodsOf(remuda: Remuda, source: CertificateSource): Methods {
  const { fetch, store } = source;
  return {
    current: async (): Promise<AuthorsAnswer & { offsetMs: number }> => ({
      ...(await source.current()),
      offsetMs: authorTimeMs(remuda) - Date.now(),
    }),
    ask: async (ids: string[]): Promise<AuthorsAnswer | null> => (fetch ? fetch(ids) : null),
    async load(ids: string[]): Promise<StoredCertificate[]> {
      const rows = (await store?.getAll<StoredCertificate>(ids)) ?? [];
      return rows.filter((row) => row !== undefined);
    },
    store: (certificates: (StoredCertificate & { id: string })[]) =>
      store?.putAll(certificates.map(({ id, ...certificate }) => [id, { version: 1, ...certificate }])),
  };
}
