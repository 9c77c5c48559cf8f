package keyfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// Public returns a file's first public key as SubjectPublicKeyInfo, or else that of its first certificate,
// signing request or private key.
func Public(data []byte) (awstypes.KeySpec, []byte, error) {
	spec, der, err := findPublic(data)
	if !errors.Is(err, ErrNoKey) {
		return spec, der, err
	}
	spec, private, err := Private(data)
	if err != nil {
		return "", nil, err
	}
	defer clear(private)
	secret, der, err := crypto.ImportKey(spec, private)
	clear(secret)
	return spec, der, err
}

func findPublic(data []byte) (awstypes.KeySpec, []byte, error) {
	const bare = "openssl pkey -pubin -in FILE"
	blocks := blocksOf(data, "PublicKey")
	for _, block := range blocks {
		if info, ok := parse[publicKeyInfo](block.Bytes); ok {
			return info.check(bare)
		}
		if _, err := x509.ParsePKCS1PublicKey(block.Bytes); err == nil && !strings.HasSuffix(block.Type, "PARAMETERS") {
			return publicKeyInfo{rsaAlgorithm, asn1.BitString{Bytes: block.Bytes, BitLength: 8 * len(block.Bytes)}}.check(bare)
		}
	}
	for _, block := range blocks {
		input := "-inform " + formOf(block) + " -in FILE"
		if c, ok := parse[certificate](block.Bytes); ok {
			return c.Body.Key.check("openssl x509 " + input + " -noout -pubkey | openssl pkey -pubin")
		}
		if r, ok := parse[request](block.Bytes); ok {
			return r.Body.Key.check("openssl req " + input + " -noout -pubkey | openssl pkey -pubin")
		}
		if isSignedData(block.Bytes) {
			return "", nil, needsConversion("a PKCS #7 bundle", "openssl pkcs7 "+input+" -print_certs -out NEWFILE")
		}
	}
	return findOpenSSHPublic(textfile.PEM(data))
}

// formOf returns the value for OpenSSL's -inform.
func formOf(block *pem.Block) string {
	if block.Type == "" {
		return "DER"
	}
	return "PEM"
}

func findOpenSSHPublic(text []byte) (awstypes.KeySpec, []byte, error) {
	if bytes.Contains(text, []byte("---- BEGIN SSH2 PUBLIC KEY")) {
		return "", nil, needsConversion("an SSH public key in the format of RFC 4716", "ssh-keygen -i -f FILE >NEWFILE")
	}
	key, _, _, _, err := ssh.ParseAuthorizedKey(text)
	if err != nil {
		return "", nil, ErrNoKey
	}
	if c, ok := key.(*ssh.Certificate); ok {
		key = c.Key
	}
	if plain, ok := key.(ssh.CryptoPublicKey); ok {
		if der, err := x509.MarshalPKIXPublicKey(plain.CryptoPublicKey()); err == nil {
			return findPublic(der)
		}
	}
	return "", nil, unsupported(key.Type())
}

// check finds the key's spec. pkey is an "openssl pkey" command that reads this key from FILE.
func (info publicKeyInfo) check(pkey string) (awstypes.KeySpec, []byte, error) {
	if info.Algorithm.Algorithm.Equal(oidRSAPSS) {
		info.Algorithm = rsaAlgorithm
	}
	der, err := asn1.Marshal(info)
	if err != nil {
		return "", nil, err
	}
	for _, spec := range specs {
		if _, err := crypto.ParsePublicKey(spec, der); err == nil {
			return spec, der, nil
		}
	}
	compressed := info.Algorithm.Algorithm.Equal(oidEC) && !bytes.HasPrefix(info.Key.Bytes, []byte{4})
	if compressed || hasExplicitCurve(info.Algorithm) {
		return "", nil, needsConversion("an EC key with a compressed point or explicit curve parameters",
			pkey+" -ec_conv_form uncompressed -ec_param_enc named_curve -out NEWFILE")
	}
	if key, err := x509.ParsePKCS1PublicKey(info.Key.Bytes); err == nil {
		return "", nil, unsupported(fmt.Sprintf("RSA with %d bits", key.N.BitLen()))
	}
	return "", nil, unsupported(typeName(info.Algorithm))
}
