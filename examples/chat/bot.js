import { createHash } from "node:crypto";
import { connect } from "remuda";
import { parse } from "./message.js";

// The argument is the bot's link, as the server prints it.
const { origin, hash } = new URL(process.argv[2] ?? "");
const remuda = await connect(origin, { token: hash.slice(1), storage: { path: ".remuda-bot" } });
const chat = await remuda.messages("general", { parse });
console.log("The bot answers messages that start with @bot.");

await remuda.consume({ lane: "general", group: "bot" }, async ({ record }) => {
  const message = chat.decode(record);
  if (!message?.author || !message.data.text.startsWith("@bot")) return;
  // A job can come again after a crash. The same message id then appends nothing.
  const messageId = createHash("sha256").update(`answer ${record.sequence}`).digest("hex");
  const text = `${message.author} said:${message.data.text.slice(4)}`;
  await (await chat.append({ text }, { messageId })).durable;
});
