package policytext

import "unicode"

// MaxTrustSize is IAM's limit on the Size of a trust policy (AWS IAM: quota ACLSizePerRole).
const MaxTrustSize = 2048

// Size counts the characters of a policy without white space, as IAM does.
func Size(document string) (size int) {
	for _, c := range document {
		if !unicode.IsSpace(c) {
			size++
		}
	}
	return size
}
