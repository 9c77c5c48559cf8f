package main

import "slices"

// enumListing is the order in which AWS's error messages list an enum, where such a message has
// been published. Newer values follow in the model's order.
var enumListing = map[string][]string{
	"KeySpec": {
		"RSA_2048", "ECC_NIST_P384", "ECC_NIST_P256", "ECC_NIST_P521", "HMAC_384", "RSA_3072",
		"ECC_SECG_P256K1", "RSA_4096", "SYMMETRIC_DEFAULT", "HMAC_256", "HMAC_224", "HMAC_512",
	},
	"EncryptionAlgorithmSpec": {"RSAES_OAEP_SHA_1", "RSAES_OAEP_SHA_256", "SM2PKE", "SYMMETRIC_DEFAULT"},
	"MacAlgorithmSpec":        {"HMAC_SHA_384", "HMAC_SHA_256", "HMAC_SHA_224", "HMAC_SHA_512"},
}

// listedEnum names the members whose error messages list a different enum from the model's:
// "Structure.Member" → shape. AWS was observed to do this for an invalid GenerateDataKey KeySpec.
var listedEnum = map[string]string{
	"GenerateDataKeyRequest.KeySpec": "KeySpec",
}

// matchedAs has replacements for patterns that use a lookahead or a class that only Java has. They
// leave the length of a value to the shape's own bounds.
var matchedAs = map[string]string{
	`^\p{ASCII}+$`: `^[\u0000-\u007F]*$`,
	`^[a-z0-9]([a-z0-9]|-(?!-)){1,61}[a-z0-9]$`: `^[a-z0-9](-?[a-z0-9])+$`,
	`^(?!\s*$).+`: `^\s*[^\s][\u0000-\x{10FFFF}]*$`,
}

// elementOrder is the order of a result's XML elements, where the service's is
// not the model's.
var elementOrder = map[string][]string{
	"AssumeRoleResponse":        {"AssumedRoleUser", "Credentials"},
	"GetCallerIdentityResponse": {"Arn", "UserId", "Account"},
}

// hidden names the shapes whose values stay out of messages although the model
// does not call them sensitive: messages reach the audit log, and a grant token
// must not (AWS: "Using a grant token"), nor may the code of a second factor.
var hidden = map[string]bool{"kms.GrantTokenType": true, "sts.tokenCodeType": true}

// leftOut names the optional members that kmsd does not use: "Structure.Member". Responses never
// have them, and a request with an exclusion list is rejected regardless of its content.
var leftOut = map[string]bool{
	"EvaluationResult.EvalDecisionDetails": true, "ResourceSpecificResult.EvalDecisionDetails": true, "PolicyIdentifier.InlinePolicyIdentifier": true,
	"GetMFADeviceResponse.Certifications": true,
}

// ownOutput gives operations that share an output shape one each, because the result's element
// in XML has the operation's name.
var ownOutput = map[string]string{
	"SimulatePrincipalPolicy": "SimulatePrincipalPolicyResponse", "SimulateCustomPolicy": "SimulateCustomPolicyResponse",
	"GetContextKeysForPrincipalPolicy": "GetContextKeysForPrincipalPolicyResponse", "GetContextKeysForCustomPolicy": "GetContextKeysForCustomPolicyResponse",
}

// checkedByService names the shapes whose constraints the service checks itself, because the model
// declares specific errors for them instead of ValidationException (CloudTrail: "LookupEvents").
var checkedByService = map[string]bool{
	"cloudtrail.LookupAttributeKey": true, "cloudtrail.LookupAttributeValue": true,
	"cloudtrail.EventCategory": true, "cloudtrail.MaxResults": true,
}

// applyQuirks applies the tables that change shapes. The emitters consult the others.
func (m *model) applyQuirks() {
	for name, s := range m.Shapes {
		if checkedByService[s.qualified()] {
			s.unbind()
		}
		s.Members = slices.DeleteFunc(s.Members, func(m member) bool { return leftOut[name+"."+m.Name] })
	}
	for name, op := range m.Operations {
		if own := ownOutput[name]; own != "" && op.Output != nil {
			s := *m.Shapes[op.Output.Shape]
			s.name = own
			m.Shapes[own], op.Output.Shape = &s, own
		}
	}
}
