package migratecmd_test

import "testing"

func TestNameWithALeadingDashIsNoFlagOfAPrintedCommand(t *testing.T) {
	withAWS(t, func(r *rig) {
		r.addIdentities("aws", "role/--yes", "role/--debug")
		r.guardedKey("denied", naming("Deny", "Principal", "role/--yes"))
		r.guardedKey("allowed", naming("Allow", "Principal", "role/--debug"))
		r.migrate(1, forth+"--only keys", "kmsd app create -- --yes\n", "aws iam create-role --role-name=--debug --path / ")

		r.put(atAWS, "--prefix=x", 1, 1)
		r.put(targetRegion, "--prefix=x", 2, 2)
		const selection = "--only secrets --exact -- --prefix=x"
		r.migrate(1, forth+"--update", "--overwrite "+selection+"\n")
		r.migrate(0, "aws --from-profile aws --profile kmsd --yes --overwrite "+selection, "1 copied")
		r.equal("the value", r.current("--prefix=x"), "password1")
	})
}
