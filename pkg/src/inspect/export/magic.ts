export const MAGIC = "RMDAEXP1";

/** Whether a file starts like an export. Use `auditExport` for such a file, and `audit` for a recording. */
export async function isExport(file: Blob): Promise<boolean> {
  return (await file.slice(0, MAGIC.length).text()) === MAGIC;
}
