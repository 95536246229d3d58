import { accessHandler, createStream } from "remuda/admin";

const stream = () => createStream(JSON.parse(process.env.OWNER));

export const POST = accessHandler({ stream, authorize: () => ({ user: "alice" }) });

/** A removal also needs the client's WebAssembly and its thread. */
export async function DELETE() {
  await (await stream()).removeMember("alice");
  return new Response(null, { status: 204 });
}
