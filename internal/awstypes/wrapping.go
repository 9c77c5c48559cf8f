package awstypes

// WrappingAlgorithm names how imported key material is encrypted in transit (AWS:
// GetParametersForImport, WrappingAlgorithm).
type WrappingAlgorithm string

// The wrapping algorithms. RSAES_PKCS1_V1_5, which AWS has disabled, and SM2PKE are not supported.
const (
	WrapOAEPSHA1   WrappingAlgorithm = "RSAES_OAEP_SHA_1"
	WrapOAEPSHA256 WrappingAlgorithm = "RSAES_OAEP_SHA_256"
	WrapAESSHA1    WrappingAlgorithm = "RSA_AES_KEY_WRAP_SHA_1"
	WrapAESSHA256  WrappingAlgorithm = "RSA_AES_KEY_WRAP_SHA_256"
)

// Imports reports whether keys of the spec can have imported material (AWS: "Importing key
// material").
func (s KeySpec) Imports() bool {
	switch s {
	case MLDSA44, MLDSA65, MLDSA87, MLKEM512, MLKEM768, MLKEM1024:
		return false
	}
	return true
}
