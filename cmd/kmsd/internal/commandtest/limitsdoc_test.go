package commandtest

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// limits are the limits that the code defines as constants, in the order of docs/reference/limits.md.
var limits = []struct{ what, file, constant, whenExceeded string }{
	{"customer managed keys per account and Region", "fsm/cluster_config.go", "defaultKeysPerRegion", "LimitExceededException"},
	{"aliases per key", "fsm/cluster_config.go", "defaultAliasesPerKey", "LimitExceededException"},
	{"grants per key", "fsm/kms_grants.go", "maxGrants", "LimitExceededException"},
	{"on-demand rotations per key", "fsm/kms_rotation.go", "MaxOnDemandRotations", "LimitExceededException"},
	{"retired materials per account", "fsm/kms_retirement.go", "maxRetirements", "LimitExceededException"},
	{"keys per multi-Region set", "fsm/kms_multiregion.go", "maxRelated", "LimitExceededException"},
	{"AWS managed keys per account", "service/managed.go", "MaxManagedKeys", "further aliases are not found"},
	{"tags per key", "fsm/kms_tags.go", "maxTags", "TagException"},
	{"bytes per key policy", "iam/policy.go", "MaxKeyPolicy", "LimitExceededException"},
	{"UTF-8 bytes per encryption context, keys and values combined", "crypto/context.go", "MaxContext", "ValidationException"},
	{"[KMIP objects](kmip.md#limits) per account", "fsm/kmip_objects.go", "maxKMIPObjects", "General Failure"},
	{"KMIP clients per account", "fsm/kmip_clients.go", "MaxKMIPClients", "LimitExceededException"},
	{"key pairs per KMIP client", "fsm/kmip_clients.go", "MaxKMIPCertificates", "LimitExceededException"},
	{"access keys per user", "fsm/iam_identities.go", "maxAccessKeys", "LimitExceeded"},
	{"groups per user", "fsm/iam_identities.go", "maxGroupsPerUser", "LimitExceeded"},
	{"managed policies attached to a user, group or role", "fsm/iam_identities.go", "maxAttachedPolicies", "LimitExceeded"},
	{"versions per managed policy", "fsm/iam_identities.go", "maxPolicyVersions", "LimitExceeded"},
	{"characters per managed policy, excluding whitespace", "service/iamapi/managedpolicies.go", "maxManagedPolicy", "LimitExceeded"},
	{"characters per trust policy, excluding whitespace", "internal/text/policytext/size.go", "MaxTrustSize", "LimitExceeded"},
}

// TestLimitsDocument compares docs/reference/limits.md with the constants.
func TestLimitsDocument(t *testing.T) {
	t.Parallel()
	table := "| limit | resource | when exceeded |\n|---|---|---|\n"
	for _, l := range limits {
		found := regexp.MustCompile(`\b` + l.constant + `\s+= ([0-9_]+)\n`).FindStringSubmatch(manual.Read(t, l.file))
		if found == nil {
			t.Fatalf("%s has no number %s", l.file, l.constant)
		}
		n, err := strconv.Atoi(strings.ReplaceAll(found[1], "_", ""))
		if err != nil {
			t.Fatal(err)
		}
		whenExceeded := l.whenExceeded
		if !strings.Contains(whenExceeded, " ") {
			whenExceeded = "`" + whenExceeded + "`"
		}
		table += "| " + grouped(n) + " | " + l.what + " | " + whenExceeded + " |\n"
	}
	wantSection(t, manual.Limits, "the limits", table)
}

// grouped writes a number with a comma between thousands.
func grouped(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return grouped(n/1000) + "," + strconv.Itoa(1000 + n%1000)[1:]
}
