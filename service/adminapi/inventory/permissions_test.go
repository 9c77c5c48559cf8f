package inventory_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

var columnOperations = []string{"ListAliases", "DescribeKey", "GetKeyLastUsage", "GetKeyRotationStatus", "ListResourceTags", "ListKeyRotations"}

// A column is denied exactly if the API denies the operation that returns it.
func TestColumnsAreDeniedAsInTheAPI(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	s.Apply(t, newKey(keyID(5), "", `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"kms:GetKeyLastUsage","Resource":"*"}]}`))
	condition := func(text string) string { return allow(`"kms:*"`, everywhere+`,"Condition":`+text) }
	for i, policy := range []string{
		allow(`"kms:Encrypt"`, everywhere),
		allow(`"kms:*"`, everywhere),
		allow(`"kms:DescribeKey","kms:ListAliases"`, everywhere),
		allow(`"kms:Get*","kms:ListResourceTags"`, `"Resource":"`+testkit.ARN(keyID(2))+`"`),
		allow(`"kms:*"`, `"NotResource":"`+testkit.ARN(keyID(2))+`"`),
		allow(`"kms:*"`, `"Resource":"`+testkit.ARN(keyID(1))+`"`),
		condition(`{"StringEquals":{"aws:ResourceTag/team":"payments"}}`),
		condition(`{"ForAnyValue:StringLike":{"kms:ResourceAliases":"alias/web*"}}`),
		condition(`{"StringEquals":{"kms:KeySpec":"HMAC_256"}}`),
		condition(`{"StringEquals":{"kms:CallerAccount":"` + testkit.Account + `"}}`),
		condition(`{"StringEquals":{"aws:RequestedRegion":"eu-west-1"}}`),
		condition(`{"StringLike":{"kms:RequestAlias":"*"}}`),
	} {
		name := fmt.Sprint("reader-", i)
		user := newUser(t, s, name, allow(`"kms:ListKeys"`, everywhere), policy)
		s.Must(t, "CreateGrant", obj{
			"KeyId": keyID(3), "GranteePrincipal": "arn:aws:iam::" + testkit.Account + ":user/" + name, "Operations": []string{"DescribeKey"},
		})
		keys := list(t, s, user, obj{}).Keys
		wantSame(t, policy, len(keys), 5)
		for _, key := range keys {
			wantSame(t, policy+" on "+key.KeyID, key.Denied, deniedByAPI(t, s, user, key.KeyID))
		}
	}
}

// Decisions are shared only between keys for which the API decides alike.
func TestSharedDecisionsAgreeWithTheAPI(t *testing.T) {
	t.Parallel()
	s, random := testkit.Start(t), rand.New(rand.NewPCG(1, 0))
	user := newUser(t, s, "auditor", allow(`"kms:ListKeys"`, everywhere),
		allow(`"kms:*"`, everywhere+`,"Condition":{"StringEquals":{"aws:ResourceTag/a":"1","aws:ResourceTag/b":"1"}}`),
		allow(`"kms:GetKeyLastUsage"`, `"Resource":"`+testkit.ARN("0000001*")+`"`),
		allow(`"kms:DescribeKey"`, everywhere+`,"Condition":{"ForAnyValue:StringLike":{"kms:ResourceAliases":"alias/0-*"}}`))
	closed := `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"kms:CreateGrant","Resource":"*"}]}`
	for i := range 80 {
		tag := func(name string) fsm.Tag { return fsm.Tag{Key: name, Value: fmt.Sprint(random.IntN(2))} }
		s.Apply(t, newKey(keyID(i), "", []string{"", "", closed}[random.IntN(3)], tag("a"), tag("b")))
		if random.IntN(4) == 0 {
			s.Apply(t, newAlias(fmt.Sprint(random.IntN(2), "-", i), keyID(i)))
		}
		if random.IntN(6) == 0 {
			s.Must(t, "CreateGrant", obj{
				"KeyId": keyID(i), "GranteePrincipal": "arn:aws:iam::" + testkit.Account + ":user/auditor", "Operations": []string{"DescribeKey"},
			})
		}
	}
	for _, descending := range []bool{false, true} {
		keys := list(t, s, user, obj{"limit": 80, "descending": descending}).Keys
		wantSame(t, "keys", len(keys), 80)
		for _, key := range keys {
			wantSame(t, key.KeyID, key.Denied, deniedByAPI(t, s, user, key.KeyID))
		}
	}
}

func deniedByAPI(t *testing.T, s *testkit.Solo, who testkit.Caller, id string) (actions []string) {
	for _, op := range columnOperations {
		if _, refusal := s.Do(t, who, op, obj{"KeyId": id}); refusal != nil && refusal.Code == "AccessDeniedException" {
			actions = append(actions, "kms:"+op)
		}
	}
	return actions
}

func TestListingNeedsListKeys(t *testing.T) {
	t.Parallel()
	s := startFour(t)
	user := newUser(t, s, "auditor", allow(`"kms:Describe*","kms:ListAliases","kmsd:*"`, everywhere))
	service := s.Session(t, s.NewServiceRole(t, "s3", allow(`"kms:*"`, everywhere)), "kmsd:account="+testkit.OtherAccount)
	for _, who := range []testkit.Caller{user, service} {
		wantCode(t, s.Admin(t, who, "ListKeyInventory", `{}`), "AccessDeniedException")
	}
	wantCode(t, s.Local(t, 1000, "ListKeyInventory", `{}`), "MissingAuthenticationTokenException")
}

// Two clusters that differ only in facts that the caller may not read give the same responses,
// including order, counts and markers.
func TestUnreadableFactsChangeNothing(t *testing.T) {
	t.Parallel()
	queries := []obj{
		{"search": "text1"}, {"search": "alias/text2"}, {"states": []string{"Disabled"}}, {"rotationEnabled": true},
		{"rotationEnabled": false}, {"unusedSince": 2}, {"tags": []string{"team=text0"}}, {"search": keyID(7)},
		{"aliasPrefix": "alias/text1"}, {"ownedBy": "text0"}, {"notOwnedBy": []string{"text0"}},
	}
	for _, column := range []string{"alias", "description", "state", "lastUsed", "nextRotation", "lastRotation", "tags"} {
		queries = append(queries, obj{"sort": column}, obj{"sort": column, "descending": true, "search": "t"})
	}
	for _, hidden := range columnOperations {
		one, oneUser := startWithHidden(t, hidden, 1)
		other, otherUser := startWithHidden(t, hidden, 2)
		rootSeesDifference := false
		for _, in := range queries {
			in["limit"] = 7
			wantSame(t, fmt.Sprint(hidden, in), pages(t, one, oneUser, in), pages(t, other, otherUser, in))
			rootSeesDifference = rootSeesDifference || !slices.Equal(idsOf(list(t, one, testkit.Root, in)), idsOf(list(t, other, testkit.Root, in)))
		}
		wantSame(t, hidden+" makes a difference to the root user", rootSeesDifference, true)
	}
}

// startWithHidden returns a cluster and a user that is denied one operation, on the first 16 keys
// if it names a key. The seed determines only the facts that this operation returns for those keys.
func startWithHidden(t *testing.T, hidden string, seed uint64) (*testkit.Solo, testkit.Caller) {
	s := testkit.Start(t)
	secret := rand.New(rand.NewPCG(seed, 0))
	for i := range 20 {
		fact := func(op string) int {
			if op == hidden && i < 16 {
				return secret.IntN(3)
			}
			return i % 3
		}
		text := func(op string) string { return fmt.Sprint("text", fact(op)) }
		s.Apply(t, newKey(keyID(i), text("DescribeKey"), "", fsm.Tag{Key: "team", Value: text("ListResourceTags")},
			fsm.Tag{Key: "kmsd:prefix", Value: text("ListResourceTags")}))
		s.Apply(t, newAlias(fmt.Sprint(text("ListAliases"), "-", i), keyID(i)))
		s.Apply(t, newUse(keyID(i), int64(1+fact("GetKeyLastUsage"))))
		if n := fact("GetKeyRotationStatus"); n > 0 {
			s.Must(t, "EnableKeyRotation", obj{"KeyId": keyID(i), "RotationPeriodInDays": 100 * n})
		}
		if fact("ListKeyRotations") == 0 {
			s.Must(t, "RotateKeyOnDemand", obj{"KeyId": keyID(i)})
		}
		if fact("DescribeKey") == 0 {
			s.Must(t, "DisableKey", obj{"KeyId": keyID(i)})
		}
	}
	resource := testkit.ARN("0000000?-*")
	if hidden == "ListAliases" {
		resource = "*"
	}
	deny := `{"Statement":[{"Effect":"Deny","Action":"kms:` + hidden + `","Resource":"` + resource + `"}]}`
	return s, newUser(t, s, "auditor", allow(`"kms:*"`, everywhere), deny)
}

func TestUnreadableKeysAreCounted(t *testing.T) {
	t.Parallel()
	s, user := startWithHidden(t, "DescribeKey", 1)
	p := list(t, s, user, obj{"keyManager": "CUSTOMER"})
	wantSame(t, "keys", idsOf(p), numbered(16, 17, 18, 19))
	wantSame(t, "unreadable", p.Unreadable, map[string]int{"kms:DescribeKey": 16})
}
