/** `remuda/inspect`: shows what an audit file holds, and writes and audits exports. */
export type { AuditSource } from "./verify/audit-core.js";
export type { AuthorReport } from "./inspect/audit-authors.js";
export { explain } from "./inspect/explain.js";
export { type Field, fieldLines, fieldsOf } from "./inspect/fields.js";
export { hasKeyLine, parseKeyLine } from "./inspect/key-line.js";
export { isExport } from "./inspect/export/magic.js";
export { csvLine } from "./inspect/export/csv.js";
export { quotedName } from "./inspect/export/names.js";
export type * from "./inspect/export/types.js";
export type * from "./inspect/inspect-types.js";
export { CommonError as RemudaError } from "./common/common-error.js";

export { auditAuthors, auditExport, describe, exportEntries, exportFork, items, latestExport, outline, portableEvidence } from "./inspect/load.js";
