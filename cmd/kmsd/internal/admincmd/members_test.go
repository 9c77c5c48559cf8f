package admincmd

import (
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/wire/admin"
)

func TestDestroyedSecretsInStatus(t *testing.T) {
	t.Parallel()
	since := time.Date(2031, 5, 6, 7, 8, 9, 0, time.UTC)
	row := []string{"Destroyed secrets", "on the disk, sealed, since 2031-05-06T07:08:09Z"}
	has := func(s *admin.GetStatusResponse) bool {
		for _, r := range statusRows(s) {
			if strings.Join(r, "\n") == strings.Join(row, "\n") {
				return true
			}
		}
		return false
	}
	if has(&admin.GetStatusResponse{}) || !has(&admin.GetStatusResponse{DestroyedSecrets: &admin.DestroyedSecrets{Since: since}}) {
		t.Error("the status shows it where it should not, or not where it should")
	}
}

func TestRemovalWarnsOfNoFailureTolerance(t *testing.T) {
	t.Parallel()
	// The first member is removed. v is a healthy voter, d a dead one, and n a non-voter.
	for states, want := range map[string]string{
		"vvv": "remaining 2 voters tolerate no failure", "dvv": "remaining 2 voters", "vvvn": "remaining 2 voters",
		"vvvd": "remaining 3 voters", "vv": "remaining voter", "vvvv": "", "nvv": "", "v": "", "vvd": "",
	} {
		var members []admin.Member
		for _, state := range states {
			m := admin.Member{Role: admin.RoleVoter, Healthy: state != 'd'}
			if state == 'n' {
				m.Role = admin.RoleNonvoter
			}
			members = append(members, m)
		}
		members[0].MemberID = "removed"
		if got := removalWarnings(members, "removed"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", states, got, want)
		}
	}
}
