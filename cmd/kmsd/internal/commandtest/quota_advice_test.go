package commandtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// numberedFlags repeats a flag whose value has a %d.
func numberedFlags(format string, count int) (flags string) {
	for i := range count {
		flags += " " + fmt.Sprintf(format, i)
	}
	return flags
}

func TestFullPolicyNamesAWayOn(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for i := range 80 {
			s.newKey(fmt.Sprint("k", i), appInput{})
		}
		s.wantAbsent(s.kmsd(cli.ExitUsage, "app create a"+numberedFlags("--key k%d", 80), "kmsd key share"), "prefix", "--remove")

		s.kmsd(0, "app create b --no-rights")
		names := 0
		for ; ; names++ {
			name := fmt.Sprint("shop/", names)
			s.newSecret(name, s.key)
			if s.run("app", "update", "b", "--secret", name).code != 0 {
				break
			}
		}
		prefix := "app update b --read-secrets shop/ --read-secrets " + strings.Repeat("x", 100) + "/"
		s.kmsd(cli.ExitUsage, prefix, "same command --remove-secret")
		s.kmsd(0, prefix+numberedFlags("--remove-secret shop/%d", names))
	})
}

func TestLastRotationNamesAWayOn(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for range 25 {
			s.kmsd(0, "key rotate shop")
			time.Sleep(5 * time.Second)
		}
		s.kmsd(cli.ExitRefused, "key rotate shop", "kmsd key rotate shop --every 90d", "--move")
		s.kmsd(0, "key rotate shop --every 90d")
	})
}

func TestTeamLimitsNameAWayOn(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for i := range 11 {
			s.kmsd(0, fmt.Sprintf("team create t%d --no-rights", i))
		}
		s.kmsd(cli.ExitRefused, "user create ann"+numberedFlags("--team t%d", 11), "10 teams")
		s.wantAbsent(s.kmsd(0, "user list"), "ann")
		s.kmsd(0, "user create ann --auditor --team t0"+numberedFlags("--team t%d", 10))
		s.kmsd(cli.ExitRefused, "user update ann --team t10", "add --remove-team")
		s.kmsd(0, "user update ann --team t10 --remove-team t0")

		s.useIssuer(firstIssuer)
		s.kmsd(cli.ExitRefused, "team create all --no-rights"+numberedFlags("--group person%d@a-long-name.example.com", 70), "divide them between teams")
	})
}
