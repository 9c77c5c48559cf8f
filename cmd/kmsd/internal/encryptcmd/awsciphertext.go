package encryptcmd

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/envelope"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const (
	// pkcs7Marker is the OID of PKCS #7 encrypted data, in DER.
	pkcs7Marker = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x06"
	// Both of AWS's layouts have the marker between these offsets, where kmsd's ciphertexts have random bytes.
	markerFrom = 43
	markerTo   = 73

	awsFlags = "--profile PROFILE --endpoint https://kms.REGION.amazonaws.com"

	awsCiphertextAdvice = "It is a ciphertext of AWS KMS, which only AWS can decrypt: kmsd decrypt --raw " + awsFlags +
		"\nTo move such ciphertexts to kmsd: kmsd rewrap --rows --from-profile PROFILE"
	awsFileAdvice = "Its data key is a ciphertext of AWS KMS, which only AWS can decrypt: kmsd decrypt " + awsFlags +
		"\nTo move the file to kmsd: kmsd rewrap --from-profile PROFILE --key KEY FILE"
)

// isAWSCiphertext recognizes a symmetric ciphertext of AWS KMS. AWS does not document the format, so the
// result is only for hints. The prefix cannot tell, because kmsd's multi-Region keys share one of AWS's.
func isAWSCiphertext(blob []byte) bool {
	return len(blob) >= markerTo && blob[0] == 1 && bytes.Contains(blob[markerFrom:markerTo], []byte(pkcs7Marker))
}

// needsAWS reports whether a file has KMS keys, and all of them are AWS's.
func needsAWS(keys []envelope.WrappedKey) bool {
	keys = slices.DeleteFunc(slices.Clone(keys), envelope.IsForeign)
	isOther := func(key envelope.WrappedKey) bool { return !isAWSCiphertext(key.Ciphertext) }
	return len(keys) > 0 && !slices.ContainsFunc(keys, isOther)
}

// adviseAWS adds advice to a failure to decrypt AWS's ciphertext elsewhere. It reduces a refusal to its
// code, because the usual explanation would blame the key, its policy or the context.
func adviseAWS(err error, advice string) error {
	if code := kmsclient.Code(err); code != "" && kmsclient.CauseOf(err) != kmsclient.Misconfigured {
		return fmt.Errorf("it cannot be decrypted here: %.100s\n%s", safetext.Line(code), advice)
	}
	return fmt.Errorf("%w\n%s", err, advice)
}
