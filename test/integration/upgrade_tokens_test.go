//go:build upgrade

package integration_test

import (
	"regexp"
	"testing"
)

// continuesListsOf checks that the previous program's page tokens give the same pages after an upgrade.
func continuesListsOf(t *testing.T, previous string) {
	t.Parallel()
	f := startOneWith(t, previous)
	m, root := f.members[0], credential{AccessKeyID: f.root.AccessKeyID, SecretAccessKey: f.root.SecretAccessKey}
	c := m.values()
	for _, name := range []string{"a", "b", "c"} {
		c.must("kms", "CreateKey", fields{})
		c.createSecret(name, "value", "")
		c.putParameter(name, "value", "Standard")
		m.iam(root, "CreateUser", "UserName", name)
	}
	list := func(api, operation, limit, marker string) func(token ...string) string {
		return func(token ...string) string {
			body := fields{limit: 1}
			if len(token) > 0 {
				body[marker] = token[0]
			}
			_, answer := m.values().ask(api, operation, body)
			return answer
		}
	}
	lists := []func(token ...string) string{
		list("kms", "ListKeys", "Limit", "Marker"),
		list("secretsmanager", "ListSecrets", "MaxResults", "NextToken"),
		list("ssm", "DescribeParameters", "MaxResults", "NextToken"),
		list("cloudtrail", "LookupEvents", "MaxResults", "NextToken"),
		func(token ...string) string {
			params := []string{"MaxItems", "1"}
			if len(token) > 0 {
				params = append(params, "Marker", token[0])
			}
			return string(m.iam(root, "ListUsers", params...))
		},
	}
	var second, third []string
	for i, page := range lists {
		second = append(second, nextToken(t, page()))
		third = append(third, nextToken(t, page(second[i])))
	}
	m.replace(binary)
	for i, page := range lists {
		if got := nextToken(t, page(second[i])); got != third[i] {
			t.Errorf("list %d continues with %s, want %s", i, got, third[i])
		}
	}
}

func nextToken(t *testing.T, page string) string {
	t.Helper()
	found := regexp.MustCompile(`(?:Marker|NextToken)(?:":"|>)([\w-]+)`).FindStringSubmatch(page)
	if found == nil {
		t.Fatalf("the page has no token: %s", page)
	}
	return found[1]
}
