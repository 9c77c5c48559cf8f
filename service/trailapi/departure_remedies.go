package trailapi

import (
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// remedies maps the operations that can widen access, or leave something else behind, to what ends it. The report does
// not work out whether a call did. TestEveryWriteHasARemedyOrAReason has the reasons for leaving out the other writes.
var remedies = func() map[string]string {
	byOperation := map[string]string{}
	for _, r := range remedyTable {
		for operation := range strings.FieldsSeq(r.operations) {
			byOperation[operation] = r.remedy
		}
	}
	return byOperation
}()

var remedyTable = []struct{ remedy, operations string }{
	// Credentials
	{"Delete these access keys with aws iam delete-access-key, and run kmsd user report for each user", "CreateAccessKey"},
	{"They activated these access keys. If they also created one, follow the advice for that. " +
		"Deactivate any other that should not work with aws iam update-access-key", "UpdateAccessKey"},
	{remedyRootKey, "CreateAccount ResetRootCredential"},
	{remedyOtherPath, "AssumeRole"},
	{"These tokens expire within an hour. If one was exchanged for a role session, run kmsd account revoke-sessions", "GetWebIdentityToken"},
	{"Run kmsd kmip client revoke", "CreateKMIPClient RenewKMIPClient"},
	{"Run kmsd xks rotate, after you have finished or canceled any open rotation", "CreateKeyStore RotateKeyStore"},
	{"Replace the key store's credential", "CreateCustomKeyStore UpdateCustomKeyStore"},

	// Rights
	{"Revoke these grants (key, grant, grantee) with aws kms revoke-grant --key-id KEY --grant-id GRANT", "CreateGrant"},
	{"Check who can assume the role", "CreateRole UpdateRole UpdateAssumeRolePolicy"},
	{"Check the identity provider", `SetSignOn DeleteSignOn UnblockSubject CreateOpenIDConnectProvider AddClientIDToOpenIDConnectProvider
		UpdateOpenIDConnectProviderThumbprint CreateSAMLProvider UpdateSAMLProvider EnableOutboundWebIdentityFederation`},
	{"Check who got the rights", `CreateKey PutKeyPolicy ResetKeyPolicy PutResourcePolicy AddUserToGroup CreatePolicy CreatePolicyVersion
		SetDefaultPolicyVersion AttachUserPolicy AttachGroupPolicy AttachRolePolicy PutUserPolicy PutGroupPolicy PutRolePolicy
		PutUserPermissionsBoundary PutRolePermissionsBoundary`},
	{"These may have removed a Deny or a limit. Put back any that you need", `DeleteResourcePolicy RemoveUserFromGroup DeletePolicy
		DetachUserPolicy DetachGroupPolicy DetachRolePolicy DeleteUserPolicy DeleteGroupPolicy DeleteRolePolicy
		DeleteUserPermissionsBoundary DeleteRolePermissionsBoundary`},
	{"A Deny that named one of these does not apply to a new one of the same name. Check any that exists again", "DeleteUser DeleteGroup DeleteRole"},
	{"Check these names, paths and tags, by which policies can allow or deny access", `CreateUser UpdateUser UpdateGroup
		TagResource UntagResource AddTagsToResource RemoveTagsFromResource TagUser UntagUser TagRole UntagRole TagPolicy UntagPolicy
		TagOpenIDConnectProvider UntagOpenIDConnectProvider TagSAMLProvider UntagSAMLProvider`},
	{"Check the key store with kmsd xks list", "SetKeyStore"},

	// Keys and values
	{"Check these aliases, which select the key that programs use and can give access to it", "CreateAlias UpdateAlias DeleteAlias"},
	{"Check that these should be usable again", "EnableKey CancelKeyDeletion ConnectCustomKeyStore RestoreSecret RestoreKey RestoreValue"},
	{"These keys refuse ciphertexts under this material. Unless they should, run kmsd key retire-material KEY --material ID --undo", "RetireKeyMaterial"},
	{"These keys accept this retired material again. Unless they should, run kmsd key retire-material KEY --material ID", "ReinstateKeyMaterial"},
	{"They agreed that an operator restores these keys or resets their policies. Tell the operators", "AgreeToRestoreKey AgreeToResetKeyPolicy"},
	{"These keys are pending deletion. To keep one, run kmsd key undelete and kmsd key enable", "ScheduleKeyDeletion"},
	{"They disabled these keys. To use one again, run kmsd key enable", "DisableKey"},
	{"They turned off the rotation of these keys. To resume it, run kmsd key rotate KEY --every PERIOD", "DisableKeyRotation"},
	{"They deleted the imported material of these keys. To use one again, import the same material", "DeleteImportedKeyMaterial"},
	{"They disconnected these key stores. To use one again, run aws kms connect-custom-key-store", "DisconnectCustomKeyStore"},
	{"These secrets are pending deletion. To keep one, run kmsd secret undelete", "DeleteSecret"},
	{remedyDeletedValue, "DeleteParameter DeleteParameters"},
	{"They may have a copy of this key material. Rotate or replace the key", "ImportKeyMaterial"},
	{"Check the copy", "ReplicateKey UpdatePrimaryRegion ReplicateSecretToRegions StopReplicationToReplica"},
	{"Check the key, the tags and the replicas of these secrets", "CreateSecret"},
	{"Check the key and the other settings of these values, which later versions can keep",
		"UpdateSecret PutParameter MoveSecrets MoveParameters MoveKMIPObjects"},
	{"Check which version is in use, because they may know an older one", "UpdateSecretVersionStage LabelParameterVersion UnlabelParameterVersion"},
	{"Check the rotation, which continues", "RotateSecret"},
	{"They stopped these rotations. To resume one, run kmsd secret rotate", "CancelRotateSecret"},

	// The cluster
	{"Run kmsd token revoke, and check kmsd members", "CreateJoinToken"},
	{"Check kmsd members", "RemoveMember LeaveCluster"},
	{remedyBackup, "GetBackup"},
	{remedyRecovery, "SetRecoveryRecipient"},
	{remedyRecipients, "SetBackupRecipients"},
	{"Check kmsd config get", "SetConfig"},
	{"Check which CA the clients trust", "RotateAuthority RotateKMIPAuthority"},
	{"This can revive credentials and rights that had ended. Check that those are still refused", "RestoreBackup RepairTime"},
}

// These remedies concern the custody of keys. Every backup contains the root key, which also opens the later ones.
const (
	remedyRootKey = "They know a root access key. Run sudo kmsd account reset-root ACCOUNT on a node"
	remedyBackup  = "They have a backup. With the identity of any recipient that it was encrypted to, even one removed since, " +
		"they have every key. If so, respond as to a compromised node"
	remedyRecovery = "They chose the recovery identity. Run sudo kmsd rotate-recovery --rotate-root on a node, " +
		"with --holder for each share if you split the identity" + afterRecipient
	remedyRecipients = "They chose who can decrypt backups. Run sudo kmsd backup recipients --rotate-root on a node with only your own public keys" + afterRecipient
	afterRecipient   = ". If they can have obtained a backup meanwhile, respond as to a compromised node"
)

// These remedies depend on more than the operation.
const (
	remedyApplicationKey = "Run kmsd app revoke NAME --env-file FILE, and restart the application with that file"
	remedyPersonKey      = "They know these people's access keys. After a theft, run kmsd user delete NAME for each. " +
		"Otherwise kmsd user rotate NAME --invite is enough"
	remedyOlderSession = "An operator runs kmsd account revoke-sessions"
	remedyOtherPath    = "These sessions outlive the user, who was not under the path " + awstypes.PeoplePath + " when they began. " +
		"Give each role the Deny that kmsd user report prints. An operator's kmsd account revoke-sessions would end those of all accounts"
	remedyHandOver = "They handed these applications to a team. Check each with kmsd app show. To take one back, run " +
		"kmsd app update NAME --remove-team TEAM, and then kmsd app revoke NAME --env-file FILE"
	remedyRoutineTags  = "kmsd's commands and the console set these tags as they work, but so can a thief. Check any open rotation before you finish it"
	remedyDeletedValue = "These are deleted, with their policies and tags. Check any that exists again"
	remedyShare        = "Their shares of these keys stay. Check each with kmsd key show, and end one with kmsd key unshare"
	remedyOwnRotation  = "Check the rotation. If it uses the built-in function, it fails without them"
)
