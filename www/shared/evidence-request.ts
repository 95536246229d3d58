/**
 * Hands the evidence of a failed check to the auditor in a new tab. It is too large for session storage.
 * Only a page of this origin can send it, so no link can set a trust root.
 */

const PARAMETER = "evidence";
const READY = "remuda-auditor-ready";

export interface EvidenceRequest {
  evidence: Uint8Array<ArrayBuffer>;
  providerKey: string;
  authority: string;
  streamId: string;
  context: string;
}

function onMessageFrom(source: Window, take: (data: unknown) => void): void {
  addEventListener("message", (event) => {
    if (event.source === source && event.origin === location.origin) take(event.data);
  });
}

/** Returns false if the browser blocked the tab. The tab asks again after a reload. */
export function openEvidence(request: EvidenceRequest): boolean {
  const tab = window.open(`./audit.html?${PARAMETER}`);
  if (!tab) return false;
  onMessageFrom(tab, (data) => data === READY && tab.postMessage(request, location.origin));
  return true;
}

export function onEvidence(take: (request: EvidenceRequest) => void): void {
  const opener: Window | null = window.opener;
  if (!opener || !new URLSearchParams(location.search).has(PARAMETER)) return;
  onMessageFrom(opener, (data) => take(data as EvidenceRequest));
  opener.postMessage(READY, location.origin);
}
