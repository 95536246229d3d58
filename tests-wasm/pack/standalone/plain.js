/** The same route on a bare Node server. */
import { createServer } from "node:http";
import { DELETE, POST } from "./app/access/route.js";

createServer(async (request, response) => {
  const { method, headers } = request;
  const answer = await (method === "DELETE" ? DELETE : POST)(
    new Request("http://localhost", { method, headers, body: request, duplex: "half" }),
  );
  response.writeHead(answer.status).end(await answer.text());
}).listen(Number(process.env.PORT), "127.0.0.1", () => console.log("Ready"));
