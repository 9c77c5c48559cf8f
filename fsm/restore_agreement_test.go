package fsm_test

import (
	"testing"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// agree returns the account's agreement to restoring the nth key.
func agree(n int, until int64) fsm.AgreeToRestoreKey {
	return fsm.AgreeToRestoreKey{Account: account, Agreement: fsm.Agreement{Key: awstypes.KeyARN(region, account, keyID(n)), Until: until}}
}

func TestAgreements(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	now := d.View().Time()
	agreed := func(n int, now int64) int64 {
		a, _ := d.View().Account(account)
		return a.Agreed(awstypes.KeyARN(region, account, keyID(n)), now)
	}
	d.ok(agree(1, now+day))
	if got := agreed(1, now); got != now+day {
		t.Errorf("agreed until %d", got)
	}
	if agreed(2, now) != 0 || agreed(1, now+day) != 0 {
		t.Error("it is about another key, or has no end")
	}
	d.ok(agree(1, now+2*day))
	for n := 2; n <= fsm.MaxAgreements; n++ {
		d.ok(agree(n, now+day))
	}
	d.refused(agree(fsm.MaxAgreements+1, now+day), "LimitExceededException", "The account has agreed to the return of too many keys at once.")
	if got := agreed(1, now+day); got != now+2*day {
		t.Errorf("the new end is %d", got)
	}
}
