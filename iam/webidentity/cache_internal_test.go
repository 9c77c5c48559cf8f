package webidentity

import (
	"context"
	"strconv"
	"testing"
	"time"
)

// Accounts that keep changing thumbprints evict their own entries, and not those of an account with few.
func TestAccountsDoNotEvictSmallerOnes(t *testing.T) {
	t.Parallel()
	now := time.Unix(0, 0)
	b := newIssuerCache[bool](time.Minute, func() time.Time { return now })
	add := func(account string, n int) {
		for i := range n {
			now = now.Add(time.Second)
			of := issuer{Account: account, Thumbprints: strconv.Itoa(i)}
			if _, err := b.renew(t.Context(), of, func(context.Context) (bool, error) { return true, nil }); err != nil {
				t.Fatal(err)
			}
		}
	}
	has := func(account string, i int) bool {
		e, _ := b.peek(issuer{Account: account, Thumbprints: strconv.Itoa(i)})
		return e.known
	}
	add("small", 3)
	add("greedy", 1100)
	if len(b.entries) != 3+maxPerAccount || !has("small", 0) || has("greedy", 0) || !has("greedy", 1099) {
		t.Errorf("one greedy account: %d entries, the small account has its oldest: %t", len(b.entries), has("small", 0))
	}
	for i := range 8 {
		add("greedy"+strconv.Itoa(i), maxPerAccount)
	}
	if len(b.entries) != maxIssuers || !has("small", 0) {
		t.Errorf("nine greedy accounts: %d entries, the small account has its oldest: %t", len(b.entries), has("small", 0))
	}
}
