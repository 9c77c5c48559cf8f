package commandtest

import (
	"testing"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

func TestListsIgnoreSpacesBesideCommas(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		url := s.env["AWS_ENDPOINT_URL"]
		urls := url + " , https://" + s.freeAddr()
		s.wantPrinted(s.run("key", "list", "--state", "Disabled, Enabled"), cli.ExitOK, "shop")
		s.wantPrinted(s.run("config", "set", "regions="+testRegion+", eu-west-1", "--endpoint", urls), cli.ExitOK, "")
		s.wantPrinted(s.run("app", "create", "a", "--key", "x , y"), cli.ExitRefused, "--key x , y")

		file := testtext.WriteFile(t, base+"audit:\n  keep: 400d, 20GiB\n")
		s.wantPrinted(s.run("config", "check", "--config", file, "--data", t.TempDir()), cli.ExitOK, "- 20GiB")

		key := s.created.AccessKeyID + " " + s.created.SecretAccessKey
		s.wantPrinted(s.newLaptop().runWithInput(key, "login", urls, "--ca-bundle", s.created.CAFile), cli.ExitOK, "Saved")

		s.env["KMSD_ENDPOINT"] = urls
		s.kmsd(cli.ExitOK, "whoami", "KMSD_ENDPOINT")
		s.wantAbsent(s.kmsd(cli.ExitOK, "key disable shop --yes"), "--endpoint")
	})
}
