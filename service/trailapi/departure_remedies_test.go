package trailapi_test

import (
	"cmp"
	"reflect"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/server/operations"
	"github.com/kmsd/kmsd/service/trailapi"
)

// withoutRemedy has the writes that the report on a person never lists, by the reason why they cannot widen access.
var withoutRemedy = map[string]string{
	"It only ends access, and whatever gives it back is listed.": `kms:RetireGrant kms:RevokeGrant
		kms:DeleteCustomKeyStore iam:DeleteAccessKey iam:DeleteOpenIDConnectProvider iam:DeleteSAMLProvider
		iam:RemoveClientIDFromOpenIDConnectProvider iam:DisableOutboundWebIdentityFederation secretsmanager:RemoveRegionsFromReplication
		kmsd:BlockSubject kmsd:RevokeSessions kmsd:RevokeJoinToken kmsd:RevokeKMIPClient kmsd:DeleteKeyStore kmsd:CloseAccount kmsd:PurgeAccount
		kmsd:DeleteAccountKeys`,
	"It decides only when key material is replaced, and reveals none. Imported material is listed.": `kms:EnableKeyRotation
		kms:RotateKeyOnDemand kmsd:RotateManagedKeys kmsd:RotateRootKey`,
	"No decision on access depends on what it changes.": `kms:UpdateKeyDescription iam:UpdateRoleDescription iam:CreateAccountAlias
		iam:DeleteAccountAlias ssm:UpdateServiceSetting ssm:ResetServiceSetting kmsd:ConfirmBackup`,
	"Instance profiles and password policies are stored without effect.": `iam:CreateInstanceProfile iam:DeleteInstanceProfile
		iam:AddRoleToInstanceProfile iam:RemoveRoleFromInstanceProfile iam:TagInstanceProfile iam:UntagInstanceProfile
		iam:UpdateAccountPasswordPolicy iam:DeleteAccountPasswordPolicy`,
	"A new group has no member or policy, and adding either is listed.":    "iam:CreateGroup",
	"The default version, which alone applies, cannot be deleted.":         "iam:DeletePolicyVersion",
	"The report has the value among those that they know.":                 "secretsmanager:PutSecretValue",
	"The cluster generates the object, and does not return it.":            "kmsd:CreateKMIPObject",
	"A staged backup has no effect before RestoreBackup, which is listed.": "kmsd:StageBackup",
	"It only resumes the deletions and rotations that were scheduled.":     "kmsd:ResumeDue",
	"The session ends with the credential that opened it.": `sts:GetSessionToken sts:GetFederationToken sts:GetScopedCredentials
		kmsd:CreateConsoleLink kmsd:ConsoleLogin`,
	"The session ends when its subject is blocked.": "sts:AssumeRoleWithWebIdentity sts:AssumeRoleWithSAML",
	"It issues no credential.":                      "sts:GetCallerIdentity sts:GetAccessKeyInfo sts:DecodeAuthorizationMessage",
	"It is always refused.": `iam:DeleteLoginProfile secretsmanager:AssociateCrossAccountReplica
		secretsmanager:DisassociateCrossAccountReplica`,
	"No person can call it: it takes a node's admin socket, without credentials.": `kmsd:ChangeSeal kmsd:StartStaleReads kmsd:StopStaleReads
		kmsd:Unfence`,
	"No person can call it: it takes a KMIP client's certificate, whose issue is listed.": `kmip:Create kmip:CreateKeyPair kmip:Register
		kmip:AddAttribute kmip:ModifyAttribute kmip:DeleteAttribute kmip:Activate kmip:Revoke kmip:Destroy kmip:ClearFresh kmip:ConsumeUsageLimit`,
}

func TestEveryWriteHasARemedyOrAReason(t *testing.T) {
	t.Parallel()
	exempt := map[string]bool{}
	for _, actions := range withoutRemedy {
		for action := range strings.FieldsSeq(actions) {
			exempt[action] = true
		}
	}
	recorded := map[string]bool{}
	for _, op := range operations.Config(operations.Backends{}).Operations {
		action := op.Service + ":" + op.Name
		event := cmp.Or(op.AuditedAs, op.Name)
		recorded[event] = true
		isAct := reflect.ValueOf(*op).FieldByName("isAct").Bool()
		isWrite := op.Write || isAct || op.Service == "sts" // STS issues credentials without storing them
		switch hasRemedy := trailapi.Remedies[event] != ""; {
		case isWrite && !hasRemedy && !exempt[action]:
			t.Errorf("%s needs a remedy in departure_remedies.go, or a reason in withoutRemedy", action)
		case hasRemedy && exempt[action]:
			t.Errorf("%s has both a remedy and a reason to have none", action)
		}
		delete(exempt, action)
	}
	for action := range exempt {
		t.Errorf("withoutRemedy has %s, which is no operation", action)
	}
	for event := range trailapi.Remedies {
		if !recorded[event] {
			t.Errorf("%s has a remedy, but is no operation", event)
		}
	}
	for event, reason := range trailapi.OmissionReasons() {
		if reason == "" || trailapi.Remedies[event] == "" {
			t.Errorf("omitting some calls of %s needs a reason, and a remedy for the rest", event)
		}
	}
}
