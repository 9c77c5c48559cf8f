package cluster_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/cluster"
)

// inSites returns a voter for each letter, which is its site. An uppercase one is down, and "-" has no site.
func inSites(letters string) (members []cluster.MemberStatus) {
	for id := range strings.SplitSeq(letters, "") {
		site := strings.ToLower(id)
		members = append(members, cluster.MemberStatus{ID: id, Site: strings.Trim(site, "-"), Role: cluster.RoleVoter, Healthy: id == site})
	}
	return members
}

func TestCriticalSites(t *testing.T) {
	t.Parallel()
	for voters, want := range map[string]string{
		"a": "a", "aaa": "a", "aab": "a", "abc": "", "abC": "ab", "aBC": "", "aabb": "ab", "aabc": "a",
		"aabbc": "", "aaabc": "a", "aAbbc": "b", "---": "", "aa-": "a",
	} {
		if got := strings.Join(cluster.CriticalSites(inSites(voters)), ""); got != want {
			t.Errorf("voters %s: critical sites %q, want %q", voters, got, want)
		}
	}
}

func TestVotersAreSpreadOverSites(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ voters, candidates, want string }{
		{"a", "b", ""}, {"a", "aab", "b"}, {"ab", "abc", "c"}, {"a", "aa", "a"}, {"-", "aa", "a"},
		{"abc", "aa", ""}, {"abc", "aab", "a"}, {"aabc", "ab", "b"}, {"aabbc", "cd", ""}, {"---", "--", "-"},
	} {
		if got := cluster.NextVoter(inSites(tt.voters), inSites(tt.candidates)); got != tt.want {
			t.Errorf("voters %s, candidates %s: promoted %q, want %q", tt.voters, tt.candidates, got, tt.want)
		}
	}
}
