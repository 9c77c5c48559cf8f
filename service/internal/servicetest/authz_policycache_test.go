package servicetest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/service/internal/testhook"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// large is a key policy of 30,000 bytes that allows its account.
func large(i int) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Id":"%d","Statement":[{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Action":"kms:*","Resource":"*"},
		{"Effect":"Deny","Principal":"*","Action":"kms:*","Resource":"*","Condition":{"StringEquals":{"aws:UserAgent":["%s"]}}}]}`, i, strings.Repeat(`ab","`, 5900)+"x")
}

// Replaced policies are evicted as later policies are inserted.
func TestReplacedPoliciesAreDropped(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	key := s.NewKey(t)
	for i := range sweep.Size(8, 40) {
		s.Must(t, "PutKeyPolicy", obj{"KeyId": key, "Policy": large(i)})
		s.Must(t, "DescribeKey", obj{"KeyId": key})
	}
	if n, bytes := testhook.Of(s.Service).Compiled(); n > 3 || bytes > 3*20*30000 {
		t.Errorf("%d policies in %d bytes are kept, and one is in force", n, bytes)
	}
}

// However many policies are in force, the cache stays within its limit and all of them still apply.
func TestCompiledPoliciesAreBounded(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	const most = 2 << 20
	testhook.Of(s.Service).KeepCompiled(most)
	var keys []string
	for i := range sweep.Size(12, 30) {
		keys = append(keys, s.NewKey(t))
		s.Must(t, "PutKeyPolicy", obj{"KeyId": keys[i], "Policy": large(i)})
	}
	for range 2 {
		for _, key := range keys {
			s.Must(t, "DescribeKey", obj{"KeyId": key})
			if n, bytes := testhook.Of(s.Service).Compiled(); bytes > most || n == 0 || n == len(keys) {
				t.Fatalf("%d policies in %d bytes are kept, %d at most", n, bytes, most)
			}
		}
	}
}
