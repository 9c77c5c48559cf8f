package main

import "github.com/kmsd/kmsd/wire/admin"

// retirement is the register that says whether a key's first material decrypts. The key is not in the ledger, whose
// ciphertexts must always decrypt.
func (c *clients) retirement() *register {
	const plaintext = "cmV0aXJlZA=="
	key := c.newKey("retires and reinstates its first material")
	blob := c.require("kms", "Encrypt", object{"KeyId": key, "Plaintext": plaintext}).text("CiphertextBlob")
	material := c.require("kms", "DescribeKey", object{"KeyId": key}).text("KeyMetadata", "CurrentKeyMaterialId")
	c.require("kms", "RotateKeyOnDemand", object{"KeyId": key})
	input := object{"keyId": key, "keyMaterialIds": []string{material}}
	return &register{
		name: "the earlier material", initial: allowed,
		write: func(value string) request {
			path := choose(value, "/v1/key-materials/reinstate", "/v1/key-materials/retire")
			return request{service: admin.ServiceName, operation: path, input: input}
		},
		read: kmsRequest("Decrypt", object{"CiphertextBlob": blob}),
		parse: func(r *response) (string, bool) {
			if r.outcome == succeeded {
				return allowed, r.text("Plaintext") == plaintext
			}
			return revoked, r.code == "KMSInvalidStateException"
		},
	}
}
