package commandtest

import (
	"regexp"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

func TestSecretPutNewNeverReplacesAValue(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const exists = "already exists, so nothing was changed"
		s.line(0, "first", "secret put db --new --key shop", storedSilently)
		s.line(0, "", "secret list db", "alias/shop")
		s.line(3, "first", "secret put db --new", exists)
		for _, flags := range []string{"", "--key shop", "--env-file -", "--field A", "--field A --generate"} {
			s.line(3, "A=second", "secret put db --new "+flags, exists)
		}
		s.line(2, "", "secret put db --new --remove-field A", "--new creates")
		s.line(2, "", "secret put db --new --generate", "--field")
		arn := firstValue(s.line(0, "", "secret get db --json").out, "arn")
		s.line(2, "second", "secret put --new "+arn, "--new creates")
		s.line(0, "", "secret delete db --yes")
		s.line(3, "second", "secret put db --new", "deletion")
		s.line(0, "", "secret undelete db")
		s.wantSecret("db", "first")
		s.line(0, "", "secret history db", `^VERSION.*\n.*\n$`)

		race := s.beforeCall(1, func() { s.runWithInput("winner", "secret", "put", "raced") })
		s.line(3, "loser", "secret put raced --new"+race, exists)
		s.wantSecret("raced", "winner")

		s.line(0, "", "secret put token --new --field A --generate", storedSilently)
		s.line(0, "", "secret get token", `^\{"A": ?"\w{32}"\}$`)
	})
}

func TestManualKeepsAServersKey(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		for name, page := range map[string]string{"mariadb": manual.MariaDB, "nats": manual.Queues} {
			put := regexp.MustCompile(`secret put [^)\n]*`).FindString(manual.Section(t, page, "Create the key"))
			s.line(0, "", "key create "+name)
			s.line(0, "first", put)
			s.line(3, "second", put)
			s.wantSecret(name+"/key", "first")
		}
	})
}
