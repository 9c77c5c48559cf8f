// Writes the golden messages with the AWS Encryption SDK for JavaScript. After "make clients":
//
//   node cmd/kmsd/client/envelope/testdata/golden.mjs
//
// The data key is the bytes 0 to 31, and byte i of each plaintext is i % 251.
import { createCipheriv, hkdfSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const require = createRequire(new URL("../../../../../test/clients/testdata/js/", import.meta.url));
const { AlgorithmSuiteIdentifier, buildClient, KmsKeyringNode } = require("@aws-crypto/client-node");
const { encrypt, decrypt } = buildClient();

const pattern = (length) => Buffer.from(Array.from({ length }, (_, i) => i % 251));
const KeyId = "arn:aws:kms:us-east-1:123456789012:key/golden";
const answer = async ({ NumberOfBytes = 32 }) => ({ KeyId, Plaintext: new Uint8Array(pattern(NumberOfBytes)), CiphertextBlob: Buffer.from("wrapped") });
const clientProvider = () => ({ generateDataKey: answer, decrypt: answer });
const keyring = new KmsKeyringNode({ generatorKeyId: KeyId, clientProvider });

const unsigned = AlgorithmSuiteIdentifier.ALG_AES256_GCM_IV12_TAG16_HKDF_SHA512_COMMIT_KEY;
const signed = AlgorithmSuiteIdentifier.ALG_AES256_GCM_IV12_TAG16_HKDF_SHA512_COMMIT_KEY_ECDSA_P384;
const encryptionContext = { app: "billing", Zone: "süd" };

async function message(suiteId, length, frameLength) {
  return (await encrypt(keyring, pattern(length), { suiteId, frameLength, encryptionContext })).result;
}

// The SDK reads unframed messages but does not write them, so this converts an empty framed one.
async function unframed(length) {
  const empty = await message(unsigned, 0, 32);
  const header = Buffer.from(empty.subarray(0, -(40 + 16)));
  header.set([1, 0, 0, 0, 0], header.length - 32 - 5);
  const id = header.subarray(3, 35);
  const key = Buffer.from(hkdfSync("sha512", pattern(32), id, Buffer.from("\x04\x78DERIVEKEY"), 32));
  const number = (value, size) => Buffer.from(value.toString(16).padStart(2 * size, "0"), "hex");
  const seal = (sequence, aad, plaintext) => {
    const cipher = createCipheriv("aes-256-gcm", key, number(sequence, 12)).setAAD(aad);
    return Buffer.concat([cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]);
  };
  const aad = Buffer.concat([id, Buffer.from("AWSKMSEncryptionClient Single Block"), number(1, 4), number(length, 8)]);
  return Buffer.concat([header, seal(0, header, pattern(0)), number(1, 12), number(length, 8), seal(1, aad, pattern(length))]);
}

for (const [name, bytes] of Object.entries({
  "unsigned-100": await message(unsigned, 100, 32),
  "unsigned-0": await message(unsigned, 0, 4096),
  "signed-100": await message(signed, 100, 32),
  "signed-64": await message(signed, 64, 32),
  "unframed-100": await unframed(100),
})) {
  await decrypt(keyring, bytes);
  writeFileSync(new URL(`${name}.enc`, import.meta.url), bytes);
}

const format1 = buildClient("FORBID_ENCRYPT_ALLOW_DECRYPT");
for (const suiteId of [0x14, 0x46, 0x78, 0x114, 0x146, 0x178, 0x214, 0x346, 0x378]) {
  const { result } = await format1.encrypt(keyring, pattern(100), { suiteId, frameLength: 32, encryptionContext });
  writeFileSync(new URL(`format1-${suiteId.toString(16)}.enc`, import.meta.url), result);
}
