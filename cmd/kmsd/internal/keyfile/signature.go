package keyfile

import (
	"bytes"
	"encoding/asn1"
	"fmt"
	"math/big"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// signatureSizes are in bytes. Those of ECDSA vary.
var signatureSizes = map[awstypes.KeySpec]int{
	awstypes.RSA2048: 256, awstypes.RSA3072: 384, awstypes.RSA4096: 512, awstypes.ECCNistEdwards25519: 64,
	awstypes.MLDSA44: 2420, awstypes.MLDSA65: 3309, awstypes.MLDSA87: 4627,
}

// scalarSizes are those of the two numbers of an ECDSA signature, which WebCrypto and JWS concatenate.
var scalarSizes = map[awstypes.KeySpec]int{awstypes.ECCNistP256: 32, awstypes.ECCSecgP256K1: 32, awstypes.ECCNistP384: 48, awstypes.ECCNistP521: 66}

// transitSignature matches a signature of Vault's transit engine, alone or in the output of vault write.
var transitSignature = lazyre.New(`\bvault:v\d+:([\w+/=-]+)`)

// Signature returns the signature in a file, in the form that keys of the spec produce.
func Signature(data []byte, spec awstypes.KeySpec) ([]byte, error) {
	if found := transitSignature.FindAllStringSubmatch(textfile.Decode(data), 2); len(found) == 1 {
		data = []byte(found[0][1])
	}
	text := textfile.PEM(data)
	switch {
	case bytes.HasPrefix(text, []byte("-----BEGIN SSH SIGNATURE")):
		return nil, needsOtherTool("an OpenSSH signature", "ssh-keygen -Y verify -f ALLOWED_SIGNERS -I SIGNER -n NAMESPACE -s SIGNATURE <FILE")
	case bytes.Contains(text, []byte("MIME-Version:")):
		return nil, needsOtherTool("an S/MIME message", "openssl cms -verify -in SIGNATURE -CAfile CA")
	}
	for _, block := range blocksOf(data, "Signature") {
		if isSignedData(block.Bytes) {
			return nil, needsOtherTool("a CMS (PKCS #7) signature",
				"openssl cms -verify -binary -inform "+formOf(block)+" -in SIGNATURE -content FILE -CAfile CA -out /dev/null")
		}
		if isSignature(block.Bytes, spec) {
			return block.Bytes, nil
		}
	}
	decodings := Decodings(data, "Signature")
	for _, decoded := range slices.Concat(decodings[1:], decodings[:1]) { // the file's own bytes come last, because they may be text
		if half := scalarSizes[spec]; half > 0 && len(decoded) == 2*half {
			return asn1.Marshal(struct{ R, S *big.Int }{new(big.Int).SetBytes(decoded[:half]), new(big.Int).SetBytes(decoded[half:])})
		}
	}
	if err := textfile.CheckEncoding(data); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("its %d bytes are not valid as a signature of a key of type %s, in binary, hex, base64 or the AWS CLI's output", len(data), spec)
}

func isSignature(data []byte, spec awstypes.KeySpec) bool {
	if size, fixed := signatureSizes[spec]; fixed {
		return len(data) == size
	}
	rest, err := asn1.Unmarshal(data, new(struct{ R, S *big.Int }))
	return err == nil && len(rest) == 0
}

// isSignedData recognizes CMS by the OID after its first header, because OpenSSL's streamed output is not DER.
func isSignedData(ber []byte) bool {
	const maxHeader = 6
	oid, _ := asn1.Marshal(oidSignedData)
	at := bytes.Index(ber, oid)
	return at > 0 && at <= maxHeader
}

// needsOtherTool refuses a signature that covers more than the file, and so cannot be converted.
func needsOtherTool(form, command string) error {
	return fmt.Errorf("it is %s, which kmsd does not check\nCheck it: %s", form, command)
}
