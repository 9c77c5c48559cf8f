package fsm_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

const tenant = "777788889999"

func secretPolicy(s fsm.Secret, text string) fsm.SetSecretPolicy {
	s.PolicyHash, s.PolicySize = sha256.Sum256([]byte(text)), len(text)
	return fsm.SetSecretPolicy{Secret: s, Policy: text}
}

func (g *generator) reliefArgs() fsm.Args {
	return []fsm.Args{
		fsm.PurgeAccount{ID: tenant, Region: region},
		fsm.DeleteAccountKeys{Account: tenant, DeletionDate: start + 9999*day},
		secretPolicy(newSecret(fmt.Sprint("guarded", g.rng.IntN(9))), policy1),
		fsm.SetParameterPolicy(shareParameter("a", policy1)),
		fsm.SetParameterPolicyV2(shareParameter("a", policy1)),
		fsm.SetSecretPolicyV2(secretPolicy(newSecret(fmt.Sprint("denying", g.rng.IntN(9))), policy1)),
	}[g.rng.IntN(6)]
}

func TestPurgeAccount(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createAccount(tenant))
	d.ok(fullSecret("0"))
	d.ok(putParameter("0", 1))
	d.ok(createKMIPObject(0))
	others := d.View().StoredBytes()
	for i := range 300 {
		s, p, o := fullSecret(fmt.Sprint(i)), putParameter(fmt.Sprint(i), 1), createKMIPObject(i)
		s.Secret.Account, p.Version.Account, o.Objects[0].Group.Account = tenant, tenant, tenant
		d.ok(s)
		d.ok(p)
		d.ok(o)
	}
	backup, all := d.Snapshot(), d.View().AccountValues(tenant)
	d.ok(fsm.CloseAccount{ID: tenant})
	steps := 0
	for left := all; left.Bytes > 0 && steps < 20; left = d.View().AccountValues(tenant) {
		d.ok(fsm.PurgeAccount{ID: tenant, Region: left.Region})
		steps++
		if err := d.CheckValues(); err != nil {
			t.Fatal(err)
		}
	}
	wantEqual(t, "steps", steps, 6)
	wantEqual(t, "bytes", d.View().StoredBytes(), others)

	d.rollBack(backup, true)
	d.refused(fsm.PurgeAccount{ID: tenant, Region: region}, awstypes.CodeConflict, "The account "+tenant+" is not closed.")
	wantEqual(t, "after a rollback", d.View().AccountValues(tenant), all)
}
