import { createHash } from "node:crypto";
import { connect } from "remuda";

// The argument is the bot's link to one board, as the server prints it.
const { origin, search, hash } = new URL(process.argv[2] ?? "");
const storage = { path: `.remuda-bot/${search.slice(1)}` };
const remuda = await connect(`${origin}/access/${search.slice(1)}`, { token: hash.slice(1), storage });
const feed = await remuda.messages("feed", { parse: String });
console.log("The bot answers messages that start with @bot.");
for await (const { author, data, record } of feed) {
  // After a restart the bot reads the feed again. The same message id then appends nothing.
  const messageId = createHash("sha256").update(`answer ${author} ${record.messageId}`).digest("hex");
  if (data.startsWith("@bot")) await feed.append(`${author} said:${data.slice(4)}`, { messageId });
}
