package admin

import "github.com/kmsd/kmsd/wire"

// RestoreValueRequest restores a KMIP object, or one version of a secret or parameter, from a backup.
type RestoreValueRequest struct {
	ARN string `json:"arn"`
	// Value is a fsm.KeptValue, sealed by the keyring of the backup, in base64.
	Value []byte `json:"value"`
	// WithoutOwner is as in RestoreKeyRequest.
	WithoutOwner *bool `json:"withoutOwner,omitempty"`
	// Compromised says whether a KMIP object was compromised after the backup. It is required if the
	// cluster has no record of the object, and never undoes a compromise that is on record.
	Compromised *bool `json:"compromised,omitempty"`
}

// RestoreValueResponse describes a restored KMIP object. It is empty for other values.
type RestoreValueResponse struct {
	State string `json:"state,omitempty"`
	// TakenNames were left out, because other objects have them now.
	TakenNames []string `json:"takenNames,omitempty"`
}

const restorableARN = "arn:aws:(kms|secretsmanager|ssm|kmip):[a-z0-9-]+:[0-9]{12}:[!-~]+"

var ruleRestorableARN = wire.TextRule{Min: 20, Max: 2048, Pattern: matching(restorableARN)}

func (v *RestoreValueRequest) check(c *wire.Checker) {
	requiredText(c, "arn", v.ARN, &ruleRestorableARN)
	c.RequiredBlob("value", v.Value != nil)
	c.Blob("value", v.Value, &ruleKeptKey)
}

// AppendJSON implements wire.Response.
func (v *RestoreValueResponse) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
