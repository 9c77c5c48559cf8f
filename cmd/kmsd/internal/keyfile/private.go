package keyfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"

	"golang.org/x/crypto/ssh"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// ErrNoKey means that a file is in no known form of an asymmetric key.
var ErrNoKey = errors.New("it has no key as PEM, DER or base64, or in OpenSSH's format")

var specs = []awstypes.KeySpec{
	awstypes.ECCNistP256, awstypes.ECCNistP384, awstypes.ECCNistP521, awstypes.ECCSecgP256K1, awstypes.ECCNistEdwards25519,
	awstypes.RSA2048, awstypes.RSA3072, awstypes.RSA4096, awstypes.MLDSA44, awstypes.MLDSA65, awstypes.MLDSA87,
}

// Private returns a file's first private key as PKCS #8. The caller wipes it.
func Private(data []byte) (awstypes.KeySpec, []byte, error) {
	spec, der, err := findPrivate(data)
	if !errors.Is(err, ErrNoKey) {
		return spec, der, err
	}
	if _, _, err := findPublic(data); !errors.Is(err, ErrNoKey) {
		return "", nil, errors.New("it is a public key, a certificate or a signing request: name the file with the private key")
	}
	return "", nil, whyNoKey(data)
}

func findPrivate(data []byte) (awstypes.KeySpec, []byte, error) {
	for _, block := range blocksOf(data, "PrivateKeyPlaintext") {
		der, err := toPKCS8(block)
		if err != nil {
			return "", nil, err
		}
		for _, spec := range specs {
			secret, _, err := crypto.ImportKey(spec, bytes.Clone(der))
			clear(secret)
			if err == nil {
				return spec, der, nil
			}
		}
		if err := whyNotImportable(der); err != nil {
			return "", nil, err
		}
	}
	return "", nil, ErrNoKey
}

// toPKCS8 converts PKCS #1, SEC 1 and OpenSSH's format. It returns other bytes unchanged.
func toPKCS8(block *pem.Block) ([]byte, error) {
	_, encrypted := parse[encryptedPKCS8](block.Bytes)
	switch {
	case encrypted || block.Headers["DEK-Info"] != "":
		return nil, needsConversion("an encrypted private key", "openssl pkey -in FILE -out NEWFILE")
	case block.Type == "OPENSSH PRIVATE KEY":
		return fromOpenSSH(block)
	case block.Type == "DSA PRIVATE KEY":
		return nil, unsupported("DSA")
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return x509.MarshalPKCS8PrivateKey(key)
	}
	if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil { // it also repairs the padding of old OpenSSL releases
		return x509.MarshalPKCS8PrivateKey(key)
	}
	if key, ok := parse[sec1](block.Bytes); ok {
		algorithm := pkix.AlgorithmIdentifier{Algorithm: oidEC, Parameters: asn1.RawValue{FullBytes: key.Curve.Bytes}}
		return asn1.Marshal(pkcs8{Algorithm: algorithm, Key: block.Bytes})
	}
	return block.Bytes, nil
}

func fromOpenSSH(block *pem.Block) ([]byte, error) {
	key, err := ssh.ParseRawPrivateKey(pem.EncodeToMemory(block))
	if _, encrypted := errors.AsType[*ssh.PassphraseMissingError](err); encrypted {
		return nil, needsConversion("an OpenSSH key with a passphrase", "install -m 600 FILE NEWFILE && ssh-keygen -p -N '' -f NEWFILE")
	}
	if err != nil {
		return nil, unsupported("OpenSSH's DSA or FIDO, or a damaged key")
	}
	if pointer, ok := key.(*ed25519.PrivateKey); ok {
		key = *pointer
	}
	return x509.MarshalPKCS8PrivateKey(key)
}

// whyNotImportable returns nil if der is no private key at all.
func whyNotImportable(der []byte) error {
	if archive, ok := parse[pkcs12](der); ok && archive.Version == 3 {
		command := "openssl pkcs12 -in FILE -nodes -out NEWFILE"
		if rc2, _ := asn1.Marshal(oidPKCS12RC2); bytes.Contains(der, rc2) {
			command += " -legacy"
		}
		return needsConversion("a PKCS #12 archive", command)
	}
	info, ok := parse[pkcs8](der)
	switch {
	case !ok:
		return nil
	case hasExplicitCurve(info.Algorithm):
		return needsConversion("an EC key with explicit curve parameters", "openssl pkey -in FILE -ec_param_enc named_curve -out NEWFILE")
	case info.Algorithm.Algorithm.Equal(oidRSAPSS):
		return needsConversion("a key that is restricted to RSA-PSS, which a KMS key cannot be", "openssl rsa -in FILE -traditional -out NEWFILE")
	}
	if key, ok := parse[pkcs1](info.Key); ok {
		return unsupported(fmt.Sprintf("RSA with %d bits", key.N.BitLen()))
	}
	return unsupported(typeName(info.Algorithm))
}
