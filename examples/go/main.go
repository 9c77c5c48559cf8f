// This program encrypts a message with a data key, and decrypts it again.
//
// Trust: whoever can change an envelope can only make its decryption fail.
package main

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"log"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/kms"
)

const keyID = "alias/orders"

// An envelope is what you store.
type envelope struct{ encryptedKey, ciphertext []byte }

func main() {
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		log.Fatal(err)
	}
	client, order := kms.NewFromConfig(cfg), map[string]string{"order": "1042"}
	stored, err := encrypt(ctx, client, order, []byte("hello"))
	if err != nil {
		log.Fatal(err)
	}
	message, err := decrypt(ctx, client, order, stored)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(message))
}

func encrypt(ctx context.Context, client *kms.Client, order map[string]string, message []byte) (envelope, error) {
	key, err := client.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: aws.String(keyID), KeySpec: "AES_256", EncryptionContext: order})
	if err != nil {
		return envelope{}, err
	}
	gcm, err := newGCM(key.Plaintext)
	if err != nil {
		return envelope{}, err
	}
	return envelope{key.CiphertextBlob, gcm.Seal(nil, nil, message, nil)}, nil
}

func decrypt(ctx context.Context, client *kms.Client, order map[string]string, e envelope) ([]byte, error) {
	key, err := client.Decrypt(ctx, &kms.DecryptInput{KeyId: aws.String(keyID), CiphertextBlob: e.encryptedKey, EncryptionContext: order})
	if err != nil {
		return nil, err
	}
	gcm, err := newGCM(key.Plaintext)
	if err != nil {
		return nil, err
	}
	return gcm.Open(nil, nil, e.ciphertext, nil)
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
