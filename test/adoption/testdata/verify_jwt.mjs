// Prints the subject of each token that a JWK set verifies, or "refused". Usage: verify_jwt.mjs SET TOKEN...
import { readFileSync } from "node:fs";
import { createLocalJWKSet, jwtVerify } from "jose";

const [set, ...tokens] = process.argv.slice(2).map((path) => readFileSync(path, "utf8").trim());
const keys = createLocalJWKSet(JSON.parse(set));
for (const token of tokens) {
  console.log(await jwtVerify(token, keys).then((result) => result.payload.sub, () => "refused"));
}
