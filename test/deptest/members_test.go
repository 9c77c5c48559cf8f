package deptest_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// unreadMembers lists the members of AWS's requests that the server accepts and does not act on. A new
// member of the same structure is not exempt. If AWS would act on one, docs/reference/compatibility.md says so.
var unreadMembers = []struct{ structure, members, reason string }{
	{"iam.ListMFADevicesRequest", "Marker MaxItems", alwaysEmpty},
	{"iam.ListSSHPublicKeysRequest", "Marker MaxItems", alwaysEmpty},
	{"iam.ListServerCertificatesRequest", "Marker MaxItems PathPrefix", alwaysEmpty},
	{"iam.ListServiceSpecificCredentialsRequest", "AllUsers Marker MaxItems ServiceName", alwaysEmpty},
	{"iam.ListSigningCertificatesRequest", "Marker MaxItems", alwaysEmpty},
	{"iam.ListVirtualMFADevicesRequest", "AssignmentStatus Marker MaxItems", alwaysEmpty},

	{"iam.ListAccountAliasesRequest", "Marker MaxItems", singleItem},
	{"kms.ListKeyPoliciesRequest", "Limit Marker", singleItem},
	{"secretsmanager.ListResourcePoliciesRequest", "MaxResults", singleItem},
	{"ssm.GetResourcePoliciesRequest", "MaxResults", singleItem},

	{"iam.GetOrganizationsAccessReportRequest", "Marker MaxItems SortKey", alwaysFails},
	{"iam.ListMFADeviceTagsRequest", "Marker MaxItems", alwaysFails},
	{"secretsmanager.AssociateCrossAccountReplicaRequest", "CrossAccountReplicaARN ReplicaRestriction ReplicationRoleARN", alwaysFails},
	{"secretsmanager.DisassociateCrossAccountReplicaRequest", "CrossAccountReplicaARN", alwaysFails},
	{"sts.DecodeAuthorizationMessageRequest", "EncodedMessage", alwaysFails},

	{"iam.ContextProvider", "SubjectSourceKey", refusedWhole},
	{"iam.OrderedOrganizationPolicyType", "ServiceControlPolicyInputList", refusedWhole},
	{"iam.PolicyIdentifier", "PolicyArn PolicyType", refusedWhole},
	{"secretsmanager.ExternalSecretRotationMetadataItem", "Key Value", refusedWhole},
	{"sts.ProvidedContext", "ContextAssertion ProviderArn", refusedWhole},

	{"iam.ContextEntry", "ContextKeyType", "a condition's operator decides how a value is read"},
	{"iam.SimulateCustomPolicyRequest", "ResourceHandlingOption", onlyForEC2},
	{"iam.SimulatePrincipalPolicyRequest", "ResourceHandlingOption", onlyForEC2},
	{"secretsmanager.PutSecretValueRequest", "RotationToken", "the caller's own permissions authorize the call"},
	{"sts.GetScopedCredentialsRequest", "ScopedSessionDescription", "it is a label for the audit record"},
}

const (
	alwaysEmpty  = "the list is always empty"
	singleItem   = "the list has at most one item"
	alwaysFails  = "the call always fails"
	refusedWhole = "a request that has the structure is refused"
	onlyForEC2   = "it selects a scenario of EC2"
)

// Refreshing a description from AWS's models adds members, which the decoders then accept. Without
// this test, a new safety option such as DryRun would be ignored unnoticed.
func TestEveryRequestMemberIsRead(t *testing.T) {
	t.Parallel()
	members := findMembers(t)
	exempt := map[string]bool{}
	for _, group := range unreadMembers {
		for member := range strings.FieldsSeq(group.members) {
			name := group.structure + "." + member
			exempt[name] = true
			if read, exists := members[name]; read || !exists {
				t.Errorf("%s is read or no longer in a request: remove its exemption %q", name, group.reason)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !members[name] && !exempt[name] {
			t.Errorf("no handler reads %s, except perhaps for the audit record: act on it, or add it to unreadMembers with a reason", name)
		}
	}
}
