package secretsapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// names follows the pages of ListSecrets, and returns the names and the number of pages.
func (k *kit) names(query ...obj) (names string, pages int) {
	k.t.Helper()
	var all []any
	for body := merged(obj{}, query); ; {
		page := k.must("ListSecrets", body)
		all, pages = append(all, column(page["SecretList"], "Name")...), pages+1
		if page["NextToken"] == nil {
			return strings.Trim(fmt.Sprint(all), "[]"), pages
		}
		body["NextToken"] = page["NextToken"]
	}
}

func (k *kit) lists(want string, query ...obj) {
	k.t.Helper()
	if got, _ := k.names(query...); got != want {
		k.t.Errorf("%v: got %q, want %q", query, got, want)
	}
}

func TestListOrders(t *testing.T) {
	withLeader(t, func(t *testing.T, k *kit) {
		for _, name := range []string{"sb", "sc", "sa"} {
			k.create(name)
			k.Advance(time.Second)
		}
		k.put("sb", 2)
		for _, name := range []string{"sc", "sb"} {
			k.must("GetSecretValue", id(name))
			k.pass(day)
		}
		k.lists("sb sc sa")
		for by, want := range map[string]string{
			"created-date": "sb sc sa", "name": "sa sb sc", "last-changed-date": "sc sa sb", "last-accessed-date": "sa sc sb",
		} {
			reversed := strings.Fields(want)
			slices.Reverse(reversed)
			for _, filtered := range []obj{{}, filter("name", "s"), filter("name", "sa", "sb", "s")} {
				k.lists(want, filtered, obj{"SortBy": by, "MaxResults": 1})
				k.lists(strings.Join(reversed, " "), filtered, obj{"SortBy": by, "SortOrder": "desc", "MaxResults": 2})
			}
		}
		token := k.must("ListSecrets", obj{"MaxResults": 1})["NextToken"]
		k.want(badToken, root, "ListSecrets", obj{"NextToken": token, "SortBy": "name"})
		k.want(badToken, other, "ListSecrets", obj{"NextToken": token})
		k.must("DeleteSecret", id("sc"))
		k.lists("sa", obj{"NextToken": token})
		k.lists("sb sc sa", obj{"IncludePlannedDeletion": true})
	})
}

func TestFilters(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.create("app/db", obj{"Description": "credsDatabase#892"}, tags("team", "Payments"))
	k.create("app/web", obj{"Description": "My web key"}, tags("Team", "web"), replicas(west))
	k.create("ops")
	for want, filters := range map[string][]obj{
		"app/db app/web": {filter("name", "app/"), filter("name", "!ops"), filter("tag-key", "te", "Te"), filter("all", "APP")},
		"app/db": {
			filter("tag-value", "Pay"), filter("description", "database"), filter("description", "892 CREDS"),
			filter("description", "credsdata"), filter("all", "payments db"), filter("name", "app", "!app/w"),
			{"Filters": []obj{{"Key": "name", "Values": []string{"app"}}, {"Key": "tag-key", "Values": []string{"team"}}}},
		},
		"app/web": {filter("primary-region", "us-"), filter("description", "key")},
		"ops":     {filter("name", "!app/db", "!app/web"), filter("all", "!team")},
		"":        {filter("name", "App"), filter("name", "db"), filter("tag-value", "pay"), filter("description", "base"), filter("owning-service", "rds")},
	} {
		for _, f := range filters {
			k.lists(want, f)
		}
	}
	entry := k.describe("app/db")
	entry["SecretVersionsToStages"] = entry["VersionIdsToStages"]
	delete(entry, "VersionIdsToStages")
	k.same(k.must("ListSecrets", filter("name", "app/db"))["SecretList"], []obj{entry})
}

// A page examines a bounded number of secrets, and a name filter finds its few secrets directly.
func TestPagesHaveABoundedCost(t *testing.T) {
	t.Parallel()
	k := start(t)
	k.ApplyAll(t, 1500, func(i int) fsm.Args {
		return fsm.SetSecret{Secret: fsm.Secret{
			Account: testkit.Account, Region: testkit.Region, Name: fmt.Sprintf("s%04d", i), Suffix: "AbCdEf", Created: 1,
			Description: strings.Repeat("word ", 100) + fmt.Sprint(i),
		}}
	})
	k.create("z", obj{"Description": "needle"})
	if names, pages := k.names(filter("description", "needle")); names != "z" || pages < 2 {
		t.Errorf("by description: %q on %d pages, want z after an empty page", names, pages)
	}
	both := obj{"Filters": []obj{{"Key": "description", "Values": []string{"needle"}}, {"Key": "name", "Values": []string{"z"}}}}
	if names, pages := k.names(both); names != "z" || pages != 1 {
		t.Errorf("by name: %q on %d pages, want z on one", names, pages)
	}
	if names, pages := k.names(filter("name", "s")); len(strings.Fields(names)) != 1500 || pages != 15 {
		t.Errorf("a common prefix: %d secrets on %d pages", len(strings.Fields(names)), pages)
	}
}

func TestBatch(t *testing.T) {
	t.Parallel()
	k := start(t)
	key := k.NewKey(t)
	arn := k.create("a")
	k.create("disabled", obj{"KmsKeyId": key})
	k.create("hidden", tags("hidden", "yes"))
	k.create("z")
	k.Must(t, "DisableKey", obj{"KeyId": key})
	who := k.user("reader", allow("*"), deny("secretsmanager:GetSecretValue", when("StringEquals", "aws:ResourceTag/hidden", "yes")))

	a := k.want(success, who, "BatchGetSecretValue", obj{"SecretIdList": []string{arn, "absent", "disabled", "hidden", "a b", arn}})
	k.same(a.Body["SecretValues"], []obj{k.must("GetSecretValue", id("a"))})
	k.same(column(a.Body["Errors"], "SecretId"), []string{"absent", "disabled", "hidden", "a b"})
	k.same(column(a.Body["Errors"], "ErrorCode"), []string{noSecret.code, cannotDecrypt.code, denied.code, invalid.code})
	item := k.Record(t, testkit.Answer{RequestID: a.RequestID + ":" + arn})
	k.same([]any{item["eventName"], item["userIdentity"].(obj)["invokedBy"]}, []string{"GetSecretValue", "secretsmanager.amazonaws.com"})

	query := merged(filter("name", "!x"), []obj{{"MaxResults": 3}})
	first := k.want(success, who, "BatchGetSecretValue", query).Body
	query["NextToken"] = first["NextToken"]
	second := k.want(success, who, "BatchGetSecretValue", query).Body
	k.same([]any{column(first["SecretValues"], "Name"), len(column(first["Errors"], "")), column(second["SecretValues"], "Name"), second["NextToken"]},
		[]any{[]string{"a"}, 2, []string{"z"}, nil})
}

// BenchmarkListSecrets compares a page among few and among many secrets.
func BenchmarkListSecrets(b *testing.B) {
	for _, n := range []int{200, 200_000} {
		k := start(b)
		k.ApplyAll(b, n, func(i int) fsm.Args {
			return fsm.SetSecret{Secret: fsm.Secret{
				Account: testkit.Account, Region: testkit.Region, Name: fmt.Sprintf("s%06d", i), Suffix: "AbCdEf", Created: 1,
			}}
		})
		for name, query := range map[string]obj{"all": {}, "name": filter("name", "s0001"), "no match": filter("all", "absent")} {
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				for body := toJSON(query); b.Loop(); {
					if a := k.Raw(b, root, "secretsmanager", "ListSecrets", body); a.Raw == nil {
						b.Fatal(a.Err, a.Refusal)
					}
				}
			})
		}
	}
}
