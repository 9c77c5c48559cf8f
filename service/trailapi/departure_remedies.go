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
		"These keys are pending deletion. To keep one, run kmsd key undelete":       "ScheduleKeyDeletion",
		"These secrets are pending deletion. To keep one, run kmsd secret undelete": "DeleteSecret",
		remedyRootKey: "CreateAccount ResetRootCredential",
		"Run kmsd token revoke, and check kmsd members": "CreateJoinToken",
		"Run kmsd kmip client revoke":                   "CreateKMIPClient RenewKMIPClient",
		"Run kmsd xks rotate":                           "CreateKeyStore RotateKeyStore",
		"Replace the key store's credential":            "CreateCustomKeyStore UpdateCustomKeyStore",
		"Revoke these grants (key, grant, grantee) with aws kms revoke-grant --key-id KEY --grant-id GRANT":             "CreateGrant",
		"These tokens expire within an hour. If one was exchanged for a role session, run kmsd account revoke-sessions": "GetWebIdentityToken",
		remedyBackup:                          "GetBackup",
		remedyRecovery:                        "SetRecoveryRecipient",
		remedyRecipients:                      "SetBackupRecipients",
		"Check kmsd config get":               "SetConfig",
		"Check the rotation, which continues": "RotateSecret",
		"They may have a copy of this key material. Rotate or replace the key": "ImportKeyMaterial",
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

// These remedies concern the custody of keys. Every backup contains the root key, which also opens the later ones.
const (
	remedyRootKey = "They know a root access key. Run sudo kmsd account reset-root ACCOUNT on a node"
	remedyBackup  = "They have a backup. With the identity of any recipient that it was encrypted to, even one removed since, " +
		"they have every key. If so, respond as to a compromised node"
	remedyRecovery   = "They chose the recovery identity. Run sudo kmsd rotate-recovery on a node" + afterRecipient
	remedyRecipients = "They chose who can decrypt backups. Run sudo kmsd backup recipients on a node with only your own public keys" + afterRecipient
	afterRecipient   = ", and then kmsd rotate-root. If they can have obtained a backup meanwhile, respond as to a compromised node"
)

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
