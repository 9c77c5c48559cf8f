package main

import "fmt"

// The sizes used to compute a request's longest JSON encoding, in bytes.
const (
	// perCharacter is a character beyond the first plane: two escapes like \u00e9.
	perCharacter = 12
	// perByte is an ASCII character that is escaped unnecessarily: \u0061.
	perByte = 6
	// perCode is a character of base64 that encoders do escape: \/.
	perCode = 2
	// perMember covers the punctuation and some white space around a member or an element.
	perMember = 16
	// perNumber is a number, a time or a boolean.
	perNumber = 32
	// forOthers is for members that newer clients send and this API ignores.
	forOthers = 4 << 10
	// unbounded is the size assigned to a value without a limit. A request that contains one has no
	// maximum size.
	unbounded = 1 << 30
)

// quotas bound what the model leaves open or bounds above what the service takes: the
// elements of a list, the bytes of a text or map (AWS KMS: "Resource quotas"; docs/reference/compatibility.md).
var quotas = map[string]int{
	"kms.DryRunModifierList":    50,
	"kms.EncryptionContextType": 8192,
	"kms.GrantOperationList":    50,
	"kms.PolicyType":            32768,
	"kms.TagKeyList":            50,
	"kms.TagList":               50,

	"secretsmanager.AddReplicaRegionListType":           20,
	"secretsmanager.ExternalSecretRotationMetadataType": 10,
	"secretsmanager.RemoveReplicaRegionListType":        50,
	"secretsmanager.SecretStringType":                   65536,
	"secretsmanager.TagKeyListType":                     50,
	"secretsmanager.TagListType":                        50,

	"ssm.KeyList":          50,
	"ssm.NextToken":        4096,
	"ssm.PSParameterValue": 32768,
	"ssm.Policy":           20480,
	"ssm.PolicyHash":       256,
	"ssm.PolicyId":         256,
	"ssm.ResourceId":       2048,
	"ssm.String":           4096,
	"ssm.TagList":          50,
}

// encoded names the texts that are base64: nothing else is valid there.
var encoded = map[string]bool{"GrantTokenType": true}

// largestBody returns an operation's MaxBody field. It is omitted in the query protocol, where the
// operation is not known until the body is read.
func (g *generator) largestBody(op *operation) string {
	if g.model.query() {
		return ""
	}
	size := forOthers + g.largest(op.Input.Shape)
	if size >= unbounded {
		return ""
	}
	return fmt.Sprintf("MaxBody: %d, ", size)
}

// largest returns the size of the largest legal object of a structure's members, at most
// unbounded.
func (g *generator) largest(name string) int {
	size := perMember
	for _, s := range g.structures {
		if s.name != name {
			continue
		}
		for _, f := range s.fields {
			size += len(f.member) + perMember + min(g.largestValue(f), unbounded)
		}
	}
	return min(size, unbounded)
}

func (g *generator) largestValue(f *field) int {
	switch f.kind {
	case kindText, kindEnum:
		return largestText(f.shape)
	case kindBlob:
		return (bound(f.shape) + 2) / 3 * 4 * perCode
	case kindTexts:
		return bound(f.shape) * min(perMember+largestText(f.element), unbounded)
	case kindStructures:
		return bound(f.shape) * g.largest(f.element.name)
	case kindMap: // of keys of one byte without values, at worst
		return bound(f.shape) * 2 * perByte
	case kindStructure:
		return g.largest(f.shape.name)
	}
	return perNumber
}

func largestText(s *shape) int {
	switch {
	case s.Enum != nil:
		longest := 0
		for _, v := range s.Enum {
			longest = max(longest, len(v))
		}
		return longest * perByte
	case quotas[s.qualified()] > 0:
		return quotas[s.qualified()] * perByte
	case encoded[s.name]:
		return bound(s) * perCode
	}
	return bound(s) * perCharacter
}

// bound is how many elements, characters or bytes a value may have.
func bound(s *shape) int {
	switch {
	case quotas[s.qualified()] > 0:
		return quotas[s.qualified()]
	case s.Max != nil:
		return *s.Max
	}
	return unbounded
}
