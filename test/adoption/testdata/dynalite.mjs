// Runs dynalite behind a proxy that turns TransactWriteItems into PutItem calls, which are not atomic.
// Usage: node dynalite.mjs PORT DIRECTORY
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import dynalite from "dynalite";

const [port, path] = process.argv.slice(2);
const database = dynalite({ path, createTableMs: 0 });
await once(database.listen(0, "127.0.0.1"), "listening");

createServer(async (request, response) => {
  const input = await json(request);
  const { "content-length": _, ...headers } = request.headers;
  headers["x-amz-target"] = headers["x-amz-target"].replace("TransactWriteItems", "PutItem");
  let answer;
  for (const call of input.TransactItems?.map((item) => item.Put) ?? [input]) {
    answer = await fetch(`http://127.0.0.1:${database.address().port}`, { method: "POST", headers, body: JSON.stringify(call) });
    if (!answer.ok) break;
  }
  response.writeHead(answer.status).end(await answer.text());
}).listen(port, "127.0.0.1", () => console.log("listening"));
