// Runs the jobs on standard input with the AWS Encryption SDK for JavaScript, as streams.
import { deepStrictEqual } from "node:assert";
import { createReadStream, createWriteStream, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { pipeline } from "node:stream/promises";

const require = createRequire(new URL("../../clients/testdata/js/", import.meta.url));
const { buildClient, KmsKeyringNode } = require("@aws-crypto/client-node");
const { encryptStream, decryptStream } = buildClient();

for (const job of JSON.parse(readFileSync(0, "utf8"))) {
  const [generatorKeyId, ...keyIds] = job.Keys;
  const keyring = new KmsKeyringNode({ generatorKeyId, keyIds });
  const stream = job.Suite
    ? encryptStream(keyring, { suiteId: job.Suite, frameLength: job.FrameLength, encryptionContext: job.Context })
    : decryptStream(keyring).on("MessageHeader", (header) => deepStrictEqual({ ...header.encryptionContext }, job.Context));
  await pipeline(createReadStream(job.In), stream, createWriteStream(job.Out));
}
