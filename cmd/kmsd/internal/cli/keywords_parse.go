package cli

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A Vocabulary maps the constants for one property of a key to their short forms.
type Vocabulary map[string][]string

// The vocabularies of the flags that describe a key.
var (
	KeySpecs = Vocabulary{
		"SYMMETRIC_DEFAULT": {"encryption", "symmetric", "aes"},
		"RSA_2048":          nil, "RSA_3072": {"rsa"}, "RSA_4096": nil,
		"ECC_NIST_P256": {"signing", "ec", "ecc", "ecdsa"}, "ECC_NIST_P384": nil, "ECC_NIST_P521": nil,
		"ECC_NIST_EDWARDS25519": nil, "ECC_SECG_P256K1": nil,
		"HMAC_224": nil, "HMAC_256": {"hmac"}, "HMAC_384": nil, "HMAC_512": nil,
		"ML_DSA_44": nil, "ML_DSA_65": {"mldsa"}, "ML_DSA_87": nil,
		"ML_KEM_512": nil, "ML_KEM_768": {"mlkem"}, "ML_KEM_1024": nil,
	}
	KeyUsages = Vocabulary{
		"ENCRYPT_DECRYPT":         {"encrypt", "decrypt"},
		"SIGN_VERIFY":             {"sign", "verify"},
		"GENERATE_VERIFY_MAC":     {"mac"},
		"KEY_AGREEMENT":           {"agreement", "ecdh"},
		"ENCAPSULATE_DECAPSULATE": {"encapsulate", "encapsulation"},
	}
	KeyOrigins = Vocabulary{"AWS_KMS": {"generated"}, "EXTERNAL": nil, "AWS_CLOUDHSM": {"hsm"}, "EXTERNAL_KEY_STORE": nil}
	KeyStates  = Vocabulary{
		"Enabled": nil, "Disabled": nil, "Creating": nil, "Updating": nil, "Unavailable": nil,
		"PendingDeletion": nil, "PendingImport": nil, "PendingReplicaDeletion": nil,
	}
)

var separators = strings.NewReplacer("-", "", "_", "", " ", "")

func foldWord(word string) string { return strings.ToLower(separators.Replace(word)) }

// Parse accepts a constant, the console's word for it or a short form, whatever their case and separators.
// It returns any other word as it is.
func (v Vocabulary) Parse(word string) string {
	folded := foldWord(word)
	for constant, short := range v {
		if folded == foldWord(constant) || folded == foldWord(KeyWord(constant)) || slices.Contains(short, folded) {
			return constant
		}
	}
	return word
}

// ParseAll is Parse for the values of a filter.
func (v Vocabulary) ParseAll(words []string) (constants []string) {
	for _, word := range words {
		constants = append(constants, v.Parse(word))
	}
	return constants
}

// MatchingSpecs returns the specs that words can mean. A short form such as rsa stands for all sizes.
func MatchingSpecs(words ...string) (specs []string) {
	for _, word := range words {
		named := KeySpecs.Parse(word)
		specs = append(specs, named)
		if !slices.Contains(KeySpecs[named], foldWord(word)) {
			continue
		}
		family := strings.TrimRight(named, "0123456789")
		for spec := range KeySpecs {
			signs := foldWord(word) == "signing" && awstypes.KeySpec(spec).SigningAlgorithms() != nil
			if signs || strings.HasPrefix(spec, family) {
				specs = append(specs, spec)
			}
		}
	}
	slices.Sort(specs)
	return slices.Compact(specs)
}
