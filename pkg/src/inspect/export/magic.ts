import { type Abortable, abortable } from "../../common/abort.js";

export const MAGIC = "RMDAEXP1";

/** Whether a file starts like an export. Use `auditExport` for such a file, and `audit` for a recording. */
export async function isExport(file: Blob, options: Abortable = {}): Promise<boolean> {
  return (await abortable(options, () => file.slice(0, MAGIC.length).text())) === MAGIC;
}
