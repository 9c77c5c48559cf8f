package kmsclient

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
)

// readVerbs begin the names of the operations that change nothing.
var readVerbs = strings.Fields("Get BatchGet List Describe Lookup Simulate Encrypt Decrypt ReEncrypt Generate Sign Verify")

// deduplicated lists the commands' writes that kmsd applies once for each invocation ID. It applies the
// others again, which could undo what somebody else has changed in the meantime.
var deduplicated = strings.Fields(`
kms:CreateKey kms:CreateAlias kms:DeleteAlias kms:ScheduleKeyDeletion kms:CancelKeyDeletion kms:ImportKeyMaterial
kms:RotateKeyOnDemand kms:ReplicateKey kms:CreateGrant
iam:CreateUser iam:DeleteUser iam:CreateRole iam:DeleteRole iam:CreateGroup iam:CreateAccessKey iam:DeleteAccessKey
iam:CreatePolicy iam:DeletePolicy iam:CreatePolicyVersion iam:DeletePolicyVersion iam:CreateOpenIDConnectProvider
iam:DetachUserPolicy iam:DetachRolePolicy iam:DeleteUserPolicy iam:DeleteRolePolicy iam:DetachGroupPolicy iam:DeleteGroup
secretsmanager:RotateSecret secretsmanager:CancelRotateSecret
secretsmanager:DeleteSecret secretsmanager:UpdateSecretVersionStage ssm:DeleteParameter`)

// costlyReads begin the names of the reads that can take seconds on a healthy node.
var costlyReads = strings.Fields("Lookup Simulate GenerateDataKeyPair GetParametersForImport")

func isCostly(operation string) bool {
	return slices.ContainsFunc(costlyReads, func(verb string) bool { return strings.HasPrefix(operation, verb) })
}

func effectOf(action string, in Input) transport.Effect {
	_, operation, _ := strings.Cut(action, ":")
	switch {
	case slices.ContainsFunc(readVerbs, func(verb string) bool { return strings.HasPrefix(operation, verb) }):
		return transport.Read
	case isDeduplicated(action, in):
		return transport.DeduplicatedWrite
	}
	return transport.Write
}

func isDeduplicated(action string, in Input) bool {
	switch action {
	case "secretsmanager:CreateSecret", "secretsmanager:PutSecretValue":
		return in["ClientRequestToken"] != nil // it names the new version
	case "ssm:PutParameter":
		return in["Overwrite"] == nil || in["Overwrite"] == false // the name is taken afterward
	}
	return slices.Contains(deduplicated, action)
}
