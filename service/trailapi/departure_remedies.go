package trailapi

import (
	"strings"

	"github.com/kmsd/kmsd/kms"
)

// remedies maps the operations that leave something behind to what ends it.
var remedies = func() map[string]string {
	byOperation := map[string]string{}
	for remedy, operations := range map[string]string{
		"Delete these access keys with aws iam delete-access-key, and run kmsd user report for each user": "CreateAccessKey",
		"They handed these applications to a team. Check each with kmsd app show. To take one back, run " +
			"kmsd app update NAME --remove-team TEAM, and then kmsd app revoke NAME --env-file FILE": "CreateUser TagUser",
		"These keys are pending deletion. To keep one, run kmsd key undelete":                                           "ScheduleKeyDeletion",
		"These secrets are pending deletion. To keep one, run kmsd secret undelete":                                     "DeleteSecret",
		"Run kmsd account reset-root":                                                                                   "CreateAccount ResetRootCredential",
		"Run kmsd token revoke, and check kmsd members":                                                                 "CreateJoinToken",
		"Run kmsd kmip client revoke":                                                                                   "CreateKMIPClient RenewKMIPClient",
		"Run kmsd xks rotate":                                                                                           "CreateKeyStore RotateKeyStore",
		"Replace the key store's credential":                                                                            "CreateCustomKeyStore UpdateCustomKeyStore",
		"Revoke these grants (key, grant, grantee) with aws kms revoke-grant --key-id KEY --grant-id GRANT":             "CreateGrant",
		"These tokens expire within an hour. If one was exchanged for a role session, run kmsd account revoke-sessions": "GetWebIdentityToken",
		"Make sure that they have no recovery identity":                                                                 "GetBackup",
		"Run kmsd rotate-recovery":                                                                                      "SetRecoveryRecipient",
		"Check the recipients in kmsd status":                                                                           "SetBackupRecipients",
		"Check kmsd config get":                                                                                         "SetConfig",
		"Check the rotation, which continues":                                                                           "RotateSecret",
		"They may have a copy of this key material. Rotate or replace the key":                                          "ImportKeyMaterial",
		"Check the copy":                "ReplicateKey ReplicateSecretToRegions StopReplicationToReplica",
		"Check who can assume the role": "CreateRole UpdateAssumeRolePolicy",
		"Check the identity provider": "SetSignOn UnblockSubject CreateOpenIDConnectProvider AddClientIDToOpenIDConnectProvider " +
			"UpdateOpenIDConnectProviderThumbprint CreateSAMLProvider UpdateSAMLProvider",
		"Check who got the rights": "CreateKey PutKeyPolicy TagResource PutResourcePolicy AddUserToGroup CreatePolicyVersion SetDefaultPolicyVersion " +
			"AttachUserPolicy AttachGroupPolicy AttachRolePolicy PutUserPolicy PutGroupPolicy PutRolePolicy",
	} {
		for operation := range strings.FieldsSeq(operations) {
			byOperation[operation] = remedy
		}
	}
	return byOperation
}()

// identifiers are the members of records that say what a call concerned.
var identifiers = strings.Fields(`userName groupName roleName roleArn accountId name accessKeyId policyName policyArn keyId grantId granteePrincipal
secretId resourceArn tokenId webIdentityTokenId url issuer subject openIDConnectProviderArn sAMLProviderArn fingerprint`)

// These remedies depend on more than the operation.
const (
	remedyApplicationKey = "Run kmsd app revoke NAME --env-file FILE, and restart the application with that file"
	remedyPersonKey      = "They know these people's access keys. After a theft, run kmsd user delete NAME for each. " +
		"Otherwise kmsd user rotate NAME --invite is enough"
	remedyOlderSession = "An operator runs kmsd account revoke-sessions"
	remedyOtherPath    = "These sessions outlive the user, who was not under the path " + kms.PeoplePath + " when they began. " +
		"Give each role the Deny that kmsd user report prints. An operator's kmsd account revoke-sessions would end those of all accounts"
	remedyShare       = "Their shares of these keys stay. Check each with kmsd key show, and end one with kmsd key unshare"
	remedyOwnRotation = "Check the rotation. If it uses the built-in function, it fails without them"
)
