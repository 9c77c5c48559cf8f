package commandtest

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

func TestKeyUpdate(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newKey("other", appInput{})
		s.line(0, "", "key alias shop second")
		s.line(0, "", "key update shop --description orders --tag a=1=2 --tag b= --json", `"description": "orders"`)
		s.line(3, "", "key update shop --description lost --remove-alias other", "names another key")
		s.line(0, "", "key show other", "Tags +none")
		s.line(0, "", "key show second", "Description +orders", `Tags +a=1=2\s+b=\n`)
		for _, bad := range []string{"", "--tag a", "--tag a=1 --remove-tag a", "--remove-alias aws/ssm", "--remove-alias=" + s.key} {
			s.line(2, "", "key update shop "+bad)
		}
		const update = "key update shop --description= --remove-tag a --remove-alias second --remove-alias alias/second"
		s.asUserDenied(`["kms:DeleteAlias"]`, func() { s.line(1, "", update, "Done so far: removed tags, set the description") })
		s.line(0, "", update)
		s.line(0, "", update, "alias/second does not exist")
		s.line(0, "", "key show shop", `Aliases +alias/shop\nState`, `Tags +b=\n`)
	})
}
