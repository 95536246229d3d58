// The service worker. The build puts the list of its files in place of `self.__SW_MANIFEST`.
import { Serwist } from "serwist";

new Serwist({
  precacheEntries: self.__SW_MANIFEST,
  precacheOptions: {
    navigateFallback: "/index.html",
    // Add the page's own routes here. Every other address, such as /auth/callback, reaches the server.
    navigateFallbackAllowlist: [/^\/(index\.html)?(\?|$)/],
  },
  clientsClaim: true,
  // An old build cannot open the data once a newer release of Remuda has, so a reload must get the new one.
  skipWaiting: true,
}).addEventListeners();
