package commandtest

import (
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestEmptyTargetErasesNoNode(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNamedCluster(t, 3)
		url := "https://" + c.balancer.nodes[2]
		for _, args := range [][]string{
			{"leave", ""}, {"leave", " "}, {"leave", "", "--endpoint", url}, {"remove-peer", ""},
			{"leave", "--endpoint", ""}, {"leave", "--endpoint", url, "--endpoint", ""}, {"leave", "--profile", ""},
		} {
			c.wantPrinted(c.nodes[2].ask(append(args, "--yes")...), cli.ExitUsage, "is empty")
		}
		c.wantMembers("n0", "n1", "n2")

		c.nodes[2].env["KMSD_ENDPOINT"] = ""
		c.wantPrinted(c.nodes[2].ask("leave", "--yes"), cli.ExitOK, "has left")
		c.wantMembers("n0", "n1")
	})
}

func TestEmptyTargetDeletesNoValue(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, flag := range []string{"--endpoint", "--profile", "--region"} {
			s.line(0, flag, "parameter put /a "+flag+"=", "warning: "+flag+" is empty")
			s.line(2, "", "parameter delete /a --yes "+flag+"=", flag+" is empty")
			s.line(2, `{"Name":"/a"}`, "api DeleteParameter "+flag+"=", flag+" is empty")
			s.line(0, "", "parameter get /a "+flag+"=", "^"+flag+"$")
		}
	})
}
