/** Keeps the page for when there is no network: a service worker that answers with the files of this build. */

const SCRIPT = "./offline.js";

/** Whether the page opens without a network from now on. False where it is served without the worker, or the browser forbids it. */
export async function keepOffline(page?: "chat"): Promise<boolean> {
  if (!("serviceWorker" in navigator)) return false;
  try {
    await navigator.serviceWorker.register(SCRIPT, { updateViaCache: "none" });
    const { active } = await navigator.serviceWorker.ready;
    if (!page) return true;
    const { port1, port2 } = new MessageChannel();
    active?.postMessage(page, [port2]);
    return await new Promise((resolve) => (port1.onmessage = ({ data }) => resolve(data)));
  } catch {
    return false;
  }
}
