package accesscmd

import (
	"testing"
	"time"
)

func TestAgeOfAnAccessKey(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		hours        time.Duration
		status, want string
	}{{23, "Active", "0 days old"}, {25, "Active", "1 day old"}, {400*24 + 1, "Inactive", "400 days old, inactive"}} {
		key := credential{Type: typeAccessKey, Status: c.status, Created: time.Now().Add(-c.hours * time.Hour)}
		if got := key.age(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
