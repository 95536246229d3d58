// @ts-check
/** The `--authors` flag of `remuda audit`. */

/** @import { AuthorReport } from "remuda/inspect" */
/** @typedef {import("remuda/verify").JointReport["files"][number] & { authors?: AuthorReport }} Report */

/** Any member can append a record with a false signature, so the authors never change the verdict on the provider. @type {(url: string, reports: Report[], files: Blob[]) => Promise<void>} */
export async function addAuthors(url, reports, files) {
  const [{ connect }, { auditAuthors }] = await Promise.all([import("remuda"), import("remuda/inspect")]);
  const token = process.env.REMUDA_TOKEN;
  const remuda = await connect(url, token ? { token } : {});
  try {
    for (const [index, report] of reports.entries()) {
      const file = files[index];
      if (file && report.subject && report.verdict !== "undecodable") report.authors = await auditAuthors(file, remuda);
    }
  } finally {
    await remuda.close();
  }
}

/** @type {(report: Report) => string[]} */
export function authorLines({ authors }) {
  if (!authors) return [];
  return [
    ...Object.entries(authors.users).map(([user, count]) => `author: ${JSON.stringify(user)} signed ${count} records`),
    ...(authors.counts.unchecked ? [`author: ${authors.counts.unchecked} encrypted records were not checked`] : []),
    ...authors.rejected.map(({ item, authorship }) => `author: item ${item} is ${authorship}`),
  ];
}
