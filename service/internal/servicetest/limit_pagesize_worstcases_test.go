package servicetest_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/samlidp"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// worstCases fill a state with the largest items that callers can make, and return the lists of it.
var worstCases = []func(*testing.T, *testkit.Solo) []pagedList{
	worstIdentities, worstRoles, worstPolicies, worstTags, worstSimulations, emptyLists,
	worstGrants, worstEvents, worstAllowed, worstFindings,
}

// worstPath is the path that is longest in XML.
var worstPath = "/" + strings.Repeat("&", 510) + "/"

func iamList(op, item string, count int, long bool, params ...string) pagedList {
	return pagedList{"iam", op, form(append(params, "MaxItems", "1000")...), item, count, long}
}

func mustIAM(t *testing.T, s *testkit.Solo, op string, params ...string) string {
	t.Helper()
	a := s.Raw(t, testkit.Root, "iam", op, form(params...))
	if a.Err != nil || a.Refusal != nil {
		t.Fatalf("%s: %v %.300v", op, a.Err, a.Refusal)
	}
	return string(a.Raw)
}

// padded is a policy with as much white space as fits into a request.
func padded(policy string) string { return policy + strings.Repeat(" ", 131072-len(policy)) }

// addInline gives an identity n inline policies with the longest names, and one text.
func addInline(t *testing.T, s *testkit.Solo, i *fsm.Identity, n int, text string) {
	next := *i
	next.ModIndex = 0
	for k := range n {
		next.Inline = append(next.Inline, fsm.InlinePolicy{Name: fmt.Sprintf("%0128d", k), Hash: sha256.Sum256([]byte(text))})
	}
	s.Apply(t, fsm.SetIdentity{Identity: next, Texts: []string{text}})
}

func worstIdentities(t *testing.T, s *testkit.Solo) []pagedList {
	const n = 210
	policy := identifiers(mustIAM(t, s, "CreatePolicy", "PolicyName", "all", "PolicyDocument", allowAny), "<Arn>")[0]
	var groups []string
	for i := range n {
		groups = append(groups, s.NewIdentity(t, fsm.KindGroup, testkit.Account, fmt.Sprint(worstPath, "g", i)).ID)
	}
	for i := range n {
		user := s.NewIdentity(t, fsm.KindUser, testkit.Account, fmt.Sprint(worstPath, "u", i))
		s.Change(t, user.ID, func(i *fsm.Identity) { i.Groups, i.Attached = groups[:10], []string{policy} })
	}
	mustIAM(t, s, "CreateAccessKey", "UserName", "u0")
	mustIAM(t, s, "CreateAccessKey", "UserName", "u0")
	job := identifiers(mustIAM(t, s, "GenerateServiceLastAccessedDetails", "Arn", policy), "<JobId>")[0]
	services := len(identifiers(mustIAM(t, s, "GetServiceLastAccessedDetails", "JobId", job), "<ServiceNamespace>"))
	return []pagedList{
		iamList("ListUsers", "<UserName>", n, true),
		iamList("ListGroups", "<GroupName>", n, true),
		iamList("GetGroup", "<UserName>", n, true, "GroupName", "g0"),
		iamList("ListGroupsForUser", "<GroupName>", 10, false, "UserName", "u0"),
		iamList("ListAccessKeys", "<AccessKeyId>", 2, false, "UserName", "u0"),
		iamList("ListEntitiesForPolicy", "<UserName>", n, false, "PolicyArn", policy),
		iamList("GetAccountAuthorizationDetails", "<UserName>", n, true, "Filter.member.1", "User"),
		iamList("GetServiceLastAccessedDetails", "<ServiceNamespace>", services, false, "JobId", job),
		iamList("GetServiceLastAccessedDetailsWithEntities", "<Name>", n, true, "JobId", job, "ServiceNamespace", "kms"),
	}
}

func worstRoles(t *testing.T, s *testkit.Solo) []pagedList {
	trust := padded(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + ofAccount + `root"},"Action":"sts:AssumeRole"}}`)
	for i := range 4 {
		name := fmt.Sprint("r", i)
		s.SetTrust(t, s.NewIdentity(t, fsm.KindRole, testkit.Account, name).ID, trust)
		mustIAM(t, s, "CreateInstanceProfile", "InstanceProfileName", name)
		mustIAM(t, s, "AddRoleToInstanceProfile", "InstanceProfileName", name, "RoleName", "r0")
	}
	group := s.NewIdentity(t, fsm.KindGroup, testkit.Account, strings.Repeat("g", 128))
	addInline(t, s, group, 5, padded(allowAny))
	return []pagedList{
		iamList("ListRoles", "<RoleName>", 4, true),
		iamList("ListInstanceProfiles", "<InstanceProfileName>", 4, true),
		iamList("ListInstanceProfilesForRole", "<InstanceProfileName>", 4, true, "RoleName", "r0"),
		iamList("GetAccountAuthorizationDetails", "<PolicyName>", 5, true, "Filter.member.1", "Group"),
	}
}

func worstPolicies(t *testing.T, s *testkit.Solo) []pagedList {
	const n = 650
	policy := func(i int) fsm.ManagedPolicy {
		return fsm.ManagedPolicy{
			ID: fmt.Sprintf("ANPA%017d", i), Account: testkit.Account, Name: fmt.Sprintf("%0128d", i), Path: "/" + strings.Repeat("a", 510) + "/",
			Versions: []fsm.PolicyVersion{{ID: "v1", Hash: sha256.Sum256([]byte(allowAny))}}, Default: "v1", Made: 1,
		}
	}
	s.ApplyAll(t, n, func(i int) fsm.Args { return fsm.CreateManagedPolicy{Policy: policy(i), Texts: []string{allowAny}} })
	var arns []string
	for i := range 10 {
		arns = append(arns, new(policy(i)).ARN())
	}
	for range 4 {
		mustIAM(t, s, "CreatePolicyVersion", "PolicyArn", arns[0], "PolicyDocument", allowAny)
	}
	lists := []pagedList{
		iamList("ListPolicies", "<PolicyName>", n, true, "Scope", "Local"),
		iamList("ListPolicyVersions", "<VersionId>", 5, false, "PolicyArn", arns[0]),
	}
	for title, kind := range map[string]fsm.IdentityKind{"User": fsm.KindUser, "Group": fsm.KindGroup, "Role": fsm.KindRole} {
		i := s.NewIdentity(t, kind, testkit.Account, "many")
		i.Attached = arns
		addInline(t, s, i, 170, allowAny)
		lists = append(lists,
			iamList("List"+title+"Policies", "<member>", 170, false, title+"Name", "many"),
			iamList("ListAttached"+title+"Policies", "<PolicyName>", 10, false, title+"Name", "many"))
	}
	params := []string{"Arn", ofAccount + "role/many"}
	for i := range 25 {
		params = append(params, fmt.Sprint("ServiceNamespaces.member.", i+1), fmt.Sprint("service", i))
	}
	return append(lists, pagedList{"iam", "ListPoliciesGrantingServiceAccess", form(params...), "<ServiceNamespace>", 25, true})
}

func worstTags(t *testing.T, s *testkit.Solo) []pagedList {
	var tags []string
	for i := range 50 {
		member := fmt.Sprint("Tags.member.", i+1)
		tags = append(tags, member+".Key", strings.Repeat("𠀀", 127)+string(rune('一'+i)), member+".Value", strings.Repeat("𠀀", 256))
	}
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "x")
	s.NewIdentity(t, fsm.KindRole, testkit.Account, "x")
	mustIAM(t, s, "CreateInstanceProfile", "InstanceProfileName", "x")
	mustIAM(t, s, "CreateAccountAlias", "AccountAlias", strings.Repeat("a", 63))
	s.ApplyAll(t, 99, func(i int) fsm.Args {
		return fsm.CreateOpenIDProvider{Provider: fsm.OpenIDProvider{Account: testkit.Account, URL: fmt.Sprint("a/", i, worstPath[:240])}}
	})
	s.ApplyAll(t, 99, func(i int) fsm.Args {
		return fsm.CreateSAMLProvider{Provider: fsm.SAMLProvider{Account: testkit.Account, Name: fmt.Sprintf("%0128d", i)}}
	})
	mustIAM(t, s, "CreateOpenIDConnectProvider", "Url", "https://idp.example")
	mustIAM(t, s, "CreateSAMLProvider", "Name", "x", "SAMLMetadataDocument", samlidp.Metadata(samlidp.One()))
	lists := []pagedList{
		iamList("ListAccountAliases", "<member>", 1, false),
		{"iam", "ListOpenIDConnectProviders", "", "<Arn>", 100, false},
		{"iam", "ListSAMLProviders", "", "<Arn>", 100, false},
	}
	for kind, which := range map[string][]string{
		"User": {"UserName", "x"}, "Role": {"RoleName", "x"}, "InstanceProfile": {"InstanceProfileName", "x"},
		"Policy":                {"PolicyArn", s.NewManagedPolicy(t, testkit.Account, "x", allowAny)},
		"OpenIDConnectProvider": {"OpenIDConnectProviderArn", ofAccount + "oidc-provider/idp.example"},
		"SAMLProvider":          {"SAMLProviderArn", ofAccount + "saml-provider/x"},
	} {
		mustIAM(t, s, "Tag"+kind, append(which, tags...)...)
		lists = append(lists, iamList("List"+kind+"Tags", "<Key>", 50, false, which...))
	}
	return lists
}

func worstSimulations(t *testing.T, s *testkit.Solo) []pagedList {
	keys := obj{}
	for i := range 50 {
		keys[fmt.Sprint("aws:", i, strings.Repeat("&", 250))] = "true"
	}
	condition, _ := json.Marshal(obj{"Null": keys})
	policy := allowIf(string(condition))
	s.NewIdentity(t, fsm.KindUser, testkit.Account, "ann", policy)
	params := []string{"ActionNames.member.1", "kms:Decrypt"}
	for i := range 20 {
		params = append(params, fmt.Sprint("ResourceArns.member.", i+1), testkit.ARN(fmt.Sprint(i)))
	}
	const item = "<EvalResourceName>arn:"
	return []pagedList{
		iamList("SimulateCustomPolicy", item, 20, true, append([]string{"PolicyInputList.member.1", policy}, params...)...),
		iamList("SimulatePrincipalPolicy", item, 20, true, append([]string{"PolicySourceArn", ofAccount + "user/ann"}, params...)...),
	}
}

// emptyLists are those of features that kmsd does not have.
func emptyLists(*testing.T, *testkit.Solo) (lists []pagedList) {
	for op := range strings.FieldsSeq(`ListMFADevices ListVirtualMFADevices ListSSHPublicKeys ListSigningCertificates
		ListServerCertificates ListServiceSpecificCredentials`) {
		lists = append(lists, iamList(op, "<member>", 0, false))
	}
	return lists
}

func worstGrants(t *testing.T, s *testkit.Solo) []pagedList {
	const n, root = 24, ofAccount + "root"
	key := s.NewKey(t)
	for i := range n {
		s.Must(t, "CreateGrant", obj{
			"KeyId": key, "GranteePrincipal": root, "RetiringPrincipal": root, "Operations": []string{"Decrypt"},
			"Constraints": obj{"EncryptionContextEquals": obj{strings.Repeat("\x01", 8000): fmt.Sprint(i)}},
		})
	}
	const item = `"GrantId":"`
	return []pagedList{
		{"kms", "ListGrants", `{"Limit":100,"KeyId":"` + key + `"}`, item, n, true},
		{"kms", "ListGrants", `{"Limit":100,"KeyId":"` + key + `","GranteePrincipal":"` + root + `"}`, item, n, true},
		{"kms", "ListRetirableGrants", `{"Limit":100,"RetiringPrincipal":"` + root + `"}`, item, n, true},
	}
}

func worstEvents(t *testing.T, s *testkit.Solo) []pagedList {
	const n = 40
	key := s.NewKey(t)
	for range n {
		s.Must(t, "UpdateKeyDescription", obj{"KeyId": key, "Description": strings.Repeat(`"`, 8192)})
	}
	body := `{"LookupAttributes":[{"AttributeKey":"EventName","AttributeValue":"UpdateKeyDescription"}]}`
	return []pagedList{{"cloudtrail", "LookupEvents", body, `"EventId":"`, n, true}}
}

// worstAllowed has a key policy whose Sid is shown for every principal.
func worstAllowed(t *testing.T, s *testkit.Solo) []pagedList {
	const users = 40
	policy := `{"Version":"2012-10-17","Statement":{"Sid":"` + strings.Repeat("a", 32000) +
		`","Effect":"Allow","Principal":{"AWS":"*"},"Action":"kms:*","Resource":"*"}}`
	key := s.Must(t, "CreateKey", obj{"Policy": policy})["KeyMetadata"].(obj)["Arn"].(string)
	for i := range users {
		s.NewIdentity(t, fsm.KindUser, testkit.Account, fmt.Sprint("u", i))
	}
	body := `{"action":"kms:Decrypt","resource":"` + key + `"}`
	return []pagedList{
		{"kmsd", "ExplainAllowed", body, `"arn":"` + ofAccount + "user/", users, true},
		{"kmsd", "ExplainAccessAllowed", body, `"arn":"` + ofAccount + "user/", users, true},
	}
}

// worstFindings has many findings with the longest resource and Sid, in the longest escapes.
func worstFindings(t *testing.T, s *testkit.Solo) []pagedList {
	const n = 780
	statements := make([]string, n)
	for i := range statements {
		statements[i] = fmt.Sprintf(`{"Sid":"%d%s","Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}`, i, strings.Repeat(`\"`, 50))
	}
	role := s.NewIdentity(t, fsm.KindRole, testkit.Account, "/"+strings.Repeat(`"`, 510)+"/r")
	s.SetTrust(t, role.ID, `{"Version":"2012-10-17","Statement":[`+strings.Join(statements, ",")+`]}`)
	return []pagedList{{"kmsd", "ListAccessFindings", "{}", `"sid":"`, n, true}}
}

// formerlyUnpaged are the worst cases of lists that had no pages in releases up to cluster version 5.
var formerlyUnpaged = []func(*testing.T, *testkit.Solo) []pagedList{worstKeyStores, worstJoinTokens}

func worstKeyStores(t *testing.T, s *testkit.Solo) []pagedList {
	const n = 20
	rules := copiesOf(50, strings.Repeat("\x01", 255)+"*")
	keys := []string{testkit.ARN(s.NewKey(t))}
	for i := range n {
		body, _ := json.Marshal(obj{"name": fmt.Sprint("s", i), "keys": keys, "principals": rules, "services": rules, "regions": rules})
		wantCode(t, s.Admin(t, testkit.Root, "CreateKeyStore", string(body)), "")
	}
	return []pagedList{{"kmsd", "ListKeyStores", "{}", `"name":"`, n, true}}
}

func worstJoinTokens(t *testing.T, s *testkit.Solo) []pagedList {
	const n = fsm.MaxJoinTokens
	now := s.Now().UnixMilli()
	s.ApplyAll(t, n, func(i int) fsm.Args {
		return fsm.TokenCreate{Token: fsm.JoinToken{
			ID: fmt.Sprint("t", i), PublicKey: [32]byte{1}, Created: now, Expires: now + 3_600_000 + int64(i%3), Uses: 1,
			CIDRs: copiesOf(32, "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff/128"), CreatedBy: strings.Repeat(`"`, 2048),
		}}
	})
	return []pagedList{{"kmsd", "ListJoinTokens", "{}", `"tokenId":"`, n, true}}
}
