/** Checks who wrote the records of a recording, with the certificates of a connected client. */
import type { AuthorsAnswer, Authorship } from "../cbqs/author-types.js";
import type { Remuda } from "../cbqs/page/remuda.js";
import { CommonError } from "../common/common-error.js";
import { consume } from "../verify/audit-core.js";
import { invalid } from "../verify/bytes.js";
import { type DecodeOptions, decodeFile } from "../verify/file-decoding.js";
import type { InspectModule } from "./inspect-glue.js";

/** The most certificates that one request may ask for. */
const MAX_LOOKUP = 64;

/** Who wrote the application records of a recording. */
export interface AuthorReport {
  /** The number of verified records of each user. */
  users: Record<string, number>;
  /** The number of records with each verdict. Encrypted records are `unchecked`. */
  counts: Partial<Record<Authorship, number>>;
  /** The first 1,000 readable records that no member and no owner has signed validly. */
  rejected: { item: number; authorship: Authorship }[];
}

interface Pass {
  report: AuthorReport;
  unknown: string[];
  isOtherStream: boolean;
  fault: string | null;
}

export async function auditAuthors(
  { FileAuthors }: InspectModule,
  file: Blob | Uint8Array,
  remuda: Remuda,
  options: DecodeOptions,
): Promise<AuthorReport> {
  const source = remuda?.session?.authors?.source;
  if (!source?.fetch) throw invalid("the client must come from `connect(url)`, for a stream with `authors`");
  const [{ blob }, { authority }] = await Promise.all([decodeFile(file, options), source.current()]);
  const stream = remuda.session.streamId;
  const judge = async (certificates: AuthorsAnswer["certificates"]): Promise<Pass> => {
    const audit = FileAuthors.under(JSON.stringify({ stream, authority, certificates }));
    if (!audit) throw CommonError.client("client/unexpected", "the stream's owner did not sign a certificate");
    return JSON.parse(await consume(audit, blob, options.signal, () => undefined));
  };
  const { unknown, isOtherStream, fault, report } = await judge([]);
  if (fault) throw invalid(`the file cannot be read to its end: ${fault}`);
  if (isOtherStream) throw invalid(`the file is not a recording of the client's stream ${stream}`);
  if (unknown.length === 0) return report;
  const certificates: AuthorsAnswer["certificates"] = [];
  for (let at = 0; at < unknown.length; at += MAX_LOOKUP) {
    options.signal?.throwIfAborted();
    certificates.push(...(await source.fetch(unknown.slice(at, at + MAX_LOOKUP))).certificates);
  }
  return (await judge(certificates)).report;
}
