/** Reloads the placeholder once the demo serves the real page at its address. */

const POLL_MS = 2_000;

async function isBuilt(): Promise<boolean> {
  // The demo refuses connections for a moment while it changes providers.
  const answer = await fetch(location.href, { cache: "no-store" }).catch(() => undefined);
  if (!answer?.ok) return false;
  const page = await answer.text().catch(() => undefined);
  return page !== undefined && !new DOMParser().parseFromString(page, "text/html").getElementById("building");
}

async function reloadWhenBuilt(): Promise<void> {
  if (await isBuilt()) location.reload();
  else setTimeout(reloadWhenBuilt, POLL_MS);
}

setTimeout(reloadWhenBuilt, POLL_MS);
