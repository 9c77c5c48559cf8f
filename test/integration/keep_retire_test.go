//go:build keep

package integration_test

import (
	"strings"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// retirements creates a multi-Region key with a retired, a reinstated and a current material. It records
// the decryption of a ciphertext of each in both Regions, and reads a secret under the retired one.
func (k *keeper) retirements(secret string) {
	id := k.newKey(obj{"MultiRegion": true, "Description": "with retired material"})
	delete(k.early, id) // its last use may not reach the state before the nodes stop
	k.do("ReplicateKey", obj{"KeyId": id, "ReplicaRegion": k.regions[1]})
	k.newSecret(obj{"Name": secret, "SecretString": "stays readable", "KmsKeyId": id})
	retired := k.useMaterial(id, "under retired material")
	k.rotate(id)
	reinstated := k.useMaterial(id, "under reinstated material")
	k.rotate(id)
	current := k.useMaterial(id, "under current material")
	k.remote("key", "retire-material", id, "--region", k.regions[0], "--yes")
	k.remote("key", "retire-material", id, "--region", k.regions[0], "--yes", "--undo", "--material", reinstated.MaterialID)
	k.c.Retirements = append(k.c.Retirements, retired)

	k.decryptEverywhere(retired, "is retired")
	k.decryptEverywhere(reinstated, reinstated.Plaintext)
	k.decryptEverywhere(current, current.Plaintext)
	k.c.Uses = append(k.c.Uses,
		k.call("secretsmanager", k.regions[0], "GetSecretValue", obj{"SecretId": secret}),
		k.call("kms", k.regions[0], "ListKeyRotations", obj{"KeyId": id, "IncludeKeyMaterial": "ALL_KEY_MATERIAL"}),
	)
}

// useMaterial encrypts text with a key's current material.
func (k *keeper) useMaterial(id, text string) archives.Retirement {
	material := k.do("DescribeKey", obj{"KeyId": id})["KeyMetadata"].(obj)["CurrentKeyMaterialId"].(string)
	return archives.Retirement{
		Region: k.regions[0], KeyID: id, MaterialID: material, Ciphertext: k.encrypt(id, text), Plaintext: encoded([]byte(text)),
	}
}

// decryptEverywhere records each Region's response to Decrypt, which must contain want.
func (k *keeper) decryptEverywhere(r archives.Retirement, want string) {
	k.t.Helper()
	for _, region := range k.regions {
		x := k.ask(request(k.root, region, "Decrypt", obj{"CiphertextBlob": r.Ciphertext, "KeyId": r.KeyID}))
		if !strings.Contains(x.Answer, want) {
			k.t.Fatalf("%v: got %d %s, want %q", &x, x.Status, x.Answer, want)
		}
		k.c.Uses = append(k.c.Uses, x)
	}
}
