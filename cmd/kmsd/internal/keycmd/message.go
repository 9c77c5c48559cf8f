package keycmd

import (
	"cmp"
	"crypto"
	"crypto/sha3"
	"encoding/asn1"
	"errors"
	"fmt"
	"io"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// maxRawMessage is KMS's limit for Sign.
const maxRawMessage = 4096

// A message is what KMS signs for a file.
type message struct {
	algorithm awstypes.SigningAlgorithm
	kind      awstypes.MessageType
	data      []byte
}

var digests = map[awstypes.SigningAlgorithm]crypto.Hash{
	awstypes.RSASSAPKCS1SHA256: crypto.SHA256, awstypes.ECDSASHA256: crypto.SHA256, awstypes.ECDSASHA384: crypto.SHA384, awstypes.ECDSASHA512: crypto.SHA512,
}

// algorithm returns the signing algorithm that kmsd sign uses with the key.
func (k publicKey) algorithm() awstypes.SigningAlgorithm {
	return cmp.Or(k.KeySpec.SigningAlgorithms()...)
}

func (k publicKey) checkUsage() error {
	if k.KeyUsage != awstypes.SignVerify || k.algorithm() == "" {
		return fmt.Errorf("the key is for %s, not for signatures\nCreate one: kmsd key create NAME --type signing", k.KeyUsage)
	}
	return nil
}

// messageOf prepares a file for Sign. The signature is the same as if KMS had received the whole file.
func (k publicKey) messageOf(file io.Reader) (message, error) {
	if err := k.checkUsage(); err != nil {
		return message{}, err
	}
	algorithm := k.algorithm()
	switch {
	case digests[algorithm] != 0:
		digest := digests[algorithm].New()
		_, err := io.Copy(digest, file)
		return message{algorithm, "DIGEST", digest.Sum(nil)}, err
	case algorithm == awstypes.MLDSAShake256:
		mu, err := k.muOf(file)
		return message{algorithm, "EXTERNAL_MU", mu}, err
	}
	data, err := bounded.ReadAll(file, maxRawMessage)
	if bounded.IsTooLong(err) || err == nil && len(data) == 0 {
		err = errors.New("an Ed25519 key signs only files of 1 to 4,096 bytes\nFor any size, create a P-256 key: kmsd key create NAME --type signing")
	}
	return message{algorithm, "RAW", data}, err
}

// muOf returns ML-DSA's message representative with an empty context (FIPS 204, algorithms 2 and 7).
func (k publicKey) muOf(file io.Reader) ([]byte, error) {
	var info struct {
		Algorithm asn1.RawValue
		Key       asn1.BitString
	}
	if _, err := asn1.Unmarshal(k.PublicKey, &info); err != nil {
		return nil, err
	}
	mu, shake := make([]byte, 64), sha3.NewSHAKE256()
	shake.Write(append(sha3.SumSHAKE256(info.Key.Bytes, len(mu)), 0, 0))
	_, err := io.Copy(shake, file)
	shake.Read(mu)
	return mu, err
}
