// Encrypts a message with the AWS Encryption SDK, and decrypts it again.
import { buildClient, KmsKeyringNode } from "@aws-crypto/client-node";
import { KMS } from "@aws-sdk/client-kms";

// To decrypt, the keyring needs the key's ARN.
const { KeyMetadata } = await new KMS().describeKey({ KeyId: "alias/orders" });
const keyring = new KmsKeyringNode({ generatorKeyId: KeyMetadata.Arn });
const { encrypt, decrypt } = buildClient();

const { result: stored } = await encrypt(keyring, "hello", { encryptionContext: { order: "1042" } });

const { plaintext, messageHeader } = await decrypt(keyring, stored);
if (messageHeader.encryptionContext.order !== "1042") throw new Error("the message belongs to another order");
console.log(plaintext.toString());
