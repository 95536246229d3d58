/** Answers for the pages that work offline from what was kept of this build. Every other request goes by untouched. */
const VERSION = "__VERSION__";
const FILES = __FILES__;
const CACHE = `remuda-audit-${VERSION}`;
const kept = new Set(FILES.map((file) => new URL(file, self.registration.scope).href));
const ROOT = self.registration.scope;
/** A proxy can wait a minute for a dead server. */
const PATIENCE_MS = 5_000;

// The chat's WebAssembly is large, so its files are stored only when that page asks.
const CHAT = /\/chat[.-]|remuda_(mls|streaming)/;
// An asset has its content in its name, so the copy that the page has just downloaded is good.
const request = (file) => new Request(file, { cache: file.startsWith("./assets/") ? "force-cache" : "no-cache" });
const requests = (isChat) => FILES.filter((file) => CHAT.test(file) === isChat).map(request);

self.addEventListener("message", (event) => {
  const stored = caches.open(CACHE).then(async (cache) => (await cache.match("./chat.html")) ?? cache.addAll(requests(true)));
  event.waitUntil(stored.then(() => true, () => false).then((isStored) => event.ports[0].postMessage(isStored)));
});

/** The team wiki's bare address redirects to its page. That must work offline too. */
async function keepRedirect(cache) {
  const { redirected, url } = await fetch(ROOT, { cache: "no-cache" }).catch(() => ({}));
  if (redirected && kept.has(url)) await cache.put(ROOT, Response.redirect(url));
}

/** Prefers the server's page, so that another build is noticed. A failing or silent server gives way to the stored page. */
async function openPage(request, fromCache) {
  const asked = fetch(request);
  const late = new Promise((resolve) => setTimeout(resolve, PATIENCE_MS));
  const answer = await Promise.race([asked, late]).catch(() => undefined);
  return answer && answer.status < 500 ? answer : ((await fromCache()) ?? asked);
}

self.addEventListener("install", (event) => {
  event.waitUntil(
    caches
      .open(CACHE)
      .then((cache) => Promise.all([cache.addAll(requests(false)), keepRedirect(cache)]))
      .then(() => self.skipWaiting()),
  );
});

self.addEventListener("activate", (event) => {
  const isOld = (name) => name.startsWith("remuda-audit-") && name !== CACHE;
  event.waitUntil(
    caches
      .keys()
      .then((names) => Promise.all(names.filter(isOld).map((name) => caches.delete(name))))
      .then(() => self.clients.claim()),
  );
});

self.addEventListener("fetch", (event) => {
  if (event.request.method !== "GET") return;
  const address = new URL(event.request.url);
  address.search = address.hash = "";
  const isRoot = address.href === ROOT && event.request.mode === "navigate";
  if (!isRoot && !kept.has(address.href)) return;
  const fromCache = () => caches.open(CACHE).then((cache) => cache.match(address.href));
  // Every file but a page has its content in its name.
  event.respondWith(isRoot || address.href.endsWith(".html") ? openPage(event.request, fromCache) : fromCache().then((found) => found ?? fetch(event.request)));
});
