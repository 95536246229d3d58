import { Hono } from "hono";
import { deleteCookie, getCookie, setCookie } from "hono/cookie";
import { csrf } from "hono/csrf";
import { parse } from "hono/utils/cookie";
import { accessHandler, streamSet } from "remuda/admin";

/** @typedef {"viewer" | "editor" | "admin"} Role */

/** @param {import("remuda/admin").StreamSetOptions} owner The provider's URL and key, the owner's keys and the state. */
export function createApp(owner) {
  // Each stream is encrypted, has verified authors and keeps its records.
  const streams = streamSet(owner);
  console.warn("The sign-in of server.js asks for no password. Replace it before others can reach this server.");
  /** Replace these with your database. @type {Map<string, Role>} */
  const roles = new Map(Object.entries(/** @type {const} */ ({ alice: "admin", bob: "editor", carol: "viewer" })));
  /** Users by session id. @type {Map<string, string>} */
  const sessions = new Map();

  /** @param {Request} request */
  function authorize(request) {
    // A page sends the cookie. Node keeps none, so a test sends the same id as a token.
    const token = request.headers.get("authorization")?.replace("Bearer ", "");
    const sessionId = token ?? parse(request.headers.get("cookie") ?? "").session ?? "";
    const user = sessions.get(sessionId);
    if (!user) return null;
    const role = roles.get(user);
    // With `mayErase`, users erase their own messages, and admins any.
    return role ? { user, role, sessionId, mayErase: true } : "forbidden";
  }

  // Each name is a stream with its own keys and members. For several teams, choose it by the request or the user.
  const access = accessHandler({ authorize, stream: () => streams.get("team") });

  return new Hono()
    .basePath("/api")
    .get("/health", (c) => c.body(null, 204))
    .all("/access", (c) => access(c.req.raw))
    .use(csrf())
    .post("/sign-in/:user", (c) => {
      // Replace this with your own sign-in. It asks for no password.
      const user = c.req.param("user");
      if (!roles.has(user)) return c.text("There is no such user.", 401);
      const sessionId = crypto.randomUUID();
      sessions.set(sessionId, user);
      // Behind a proxy, only the page's origin shows that it has HTTPS.
      const secure = c.req.header("origin")?.startsWith("https:") ?? false;
      setCookie(c, "session", sessionId, { httpOnly: true, sameSite: "Lax", secure });
      return c.body(null, 204);
    })
    .post("/sign-out/:user", (c) => {
      const user = sessions.get(getCookie(c, "session") ?? "");
      if (user && user !== c.req.param("user")) return c.text("Another user has signed in. Reload the page.", 409);
      sessions.delete(deleteCookie(c, "session") ?? "");
      return c.body(null, 204);
    })
    .put("/roles/:user/:role", async (c) => {
      const { user, role } = c.req.param();
      const caller = authorize(c.req.raw);
      if (caller === "forbidden" || caller?.role !== "admin") return c.text("Only an admin changes roles.", 403);
      if (!roles.has(user) || (role !== "viewer" && role !== "editor")) return c.text("No such user or role.", 400);
      roles.set(user, role);
      // Open pages fetch their new rights at once, and not only at their next check.
      await (await streams.get("team")).revokeGrants();
      return c.body(null, 204);
    });
}
