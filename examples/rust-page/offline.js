// A service worker. Remuda stores the messages, and this stores the page, so that it also loads without a network.
const FILES = ["/", "/dist/page.js", "/dist/page_bg.wasm"];
const cache = caches.open("page");

addEventListener("install", (event) => event.waitUntil(cache.then((cache) => cache.addAll(FILES))));

addEventListener("fetch", (event) => {
  const { request } = event;
  const path = request.mode === "navigate" ? "/" : new URL(request.url).pathname;
  if (FILES.includes(path)) event.respondWith(fetch(request).catch(async () => (await cache).match(path)));
});
