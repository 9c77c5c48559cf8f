package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cluster"
)

func TestDestroyedSecretsWarning(t *testing.T) {
	t.Parallel()
	n := adminNode{&Server{}}
	for age, want := range map[time.Duration]bool{0: false, 23 * time.Hour: false, 25 * time.Hour: true} {
		s := &cluster.Status{Unpurged: &cluster.UnpurgedSecrets{Index: 1, Since: time.Now().Add(-age)}}
		if got := strings.Contains(fmt.Sprint(n.nodeWarnings(s)), "may still be on the disk"); got != want {
			t.Errorf("after %v: warned %v, want %v", age, got, want)
		}
	}
}
