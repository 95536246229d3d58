import { createHash } from "node:crypto";
import { connect } from "remuda";

// The argument is the bot's link, as the server prints it.
const { origin, hash } = new URL(process.argv[2] ?? "");
const remuda = await connect(origin, { token: hash.slice(1), storage: { path: ".remuda-bot" } });
console.log("The bot answers messages that start with @bot.");

await remuda.consume({ lane: "general", group: "bot" }, async ({ record: { author, payload, sequence } }) => {
  const { text } = JSON.parse(new TextDecoder().decode(payload ?? undefined));
  if (!author || !text.startsWith("@bot")) return;
  // A job can come again after a crash. The same message id then appends nothing.
  const messageId = createHash("sha256").update(`answer ${sequence}`).digest("hex");
  const answer = JSON.stringify({ text: `${author} said:${text.slice(4)}` });
  await (await remuda.append({ lane: "general", messageId, payload: answer })).durable;
});
