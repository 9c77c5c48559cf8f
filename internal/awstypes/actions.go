package awstypes

// UseActions returns the sorted actions that use a type of key, or nil for an unknown usage. Stored
// policies are recognized by these lists, so they must never change.
func UseActions(usage KeyUsage, asymmetric bool) []string {
	switch usage {
	case EncryptDecrypt:
		if asymmetric {
			return []string{"kms:Decrypt", "kms:DescribeKey", "kms:Encrypt", "kms:GetPublicKey", "kms:ReEncryptFrom", "kms:ReEncryptTo"}
		}
		return []string{
			"kms:Decrypt", "kms:DescribeKey", "kms:Encrypt", "kms:GenerateDataKey", "kms:GenerateDataKeyPair",
			"kms:GenerateDataKeyPairWithoutPlaintext", "kms:GenerateDataKeyWithoutPlaintext", "kms:ReEncryptFrom", "kms:ReEncryptTo",
		}
	case SignVerify:
		return []string{"kms:DescribeKey", "kms:GetPublicKey", "kms:Sign", "kms:Verify"}
	case GenerateVerifyMac:
		return []string{"kms:DescribeKey", "kms:GenerateMac", "kms:VerifyMac"}
	case EncapsulateDecapsulate:
		return []string{"kms:Decapsulate", "kms:DescribeKey", "kms:Encapsulate", "kms:GetPublicKey"}
	case KeyAgreement:
		return []string{"kms:DeriveSharedSecret", "kms:DescribeKey", "kms:GetPublicKey"}
	}
	return nil
}
