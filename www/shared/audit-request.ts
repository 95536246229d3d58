/** Asks the auditor to audit a wiki. The request goes through session storage, so no link can set a trust root. */

const KEY = "remuda-audit-request";

export interface AuditRequest {
  /** An access endpoint. */
  url: string;
  token: string;
  providerKey: string;
  authority: string;
  streamId: string;
  context: string;
  /** The lanes of the wiki's pages. */
  pages: string[];
  /** The lanes of those that have no text. */
  emptyPages: string[];
  /** The newest checkpoint that the wiki has verified, as a code for `checkpointExchange`. */
  checkpoint: string | null;
  /** The lanes to export. Without them, the auditor records the stream and discloses no text. */
  exported?: string[] | "all";
  /** For an export: the names of members and the titles of pages, by id. */
  labels?: Record<string, string>;
}

/** Returns the auditor's tab, or null if the browser blocked it. */
export function openAuditor(request: AuditRequest): Window | null {
  // A new tab starts with a copy of its opener's session storage.
  sessionStorage.setItem(KEY, JSON.stringify(request));
  const tab = window.open("./audit.html");
  sessionStorage.removeItem(KEY);
  return tab;
}

/** Returns the request once. */
export function takeAuditRequest(): AuditRequest | null {
  const request: AuditRequest | null = window.opener ? JSON.parse(sessionStorage.getItem(KEY) ?? "null") : null;
  if (request) sessionStorage.removeItem(KEY);
  return request;
}
