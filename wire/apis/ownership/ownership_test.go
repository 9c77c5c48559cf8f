package ownership_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis/ownership"
)

func TestPolicyNamesItsPrefix(t *testing.T) {
	t.Parallel()
	for _, region := range []string{"us-east-1", "us-gov-west-12"} {
		for _, name := range []string{"pay/", "prod/pay/", "2-a/", "-1/_/", "east-1-x/", strings.Repeat("a", 63) + "/"} {
			want := ownership.Prefix{Name: name, Region: region}
			got, ok := ownership.OfPolicy(want.PolicyARN("123456789012"))
			if err := ownership.Check(name); err != nil || !ok || got != want {
				t.Errorf("%v: got %v, %v", want, got, err)
			}
		}
	}
	if got, ok := ownership.OfPolicy("arn:aws:iam::123456789012:policy/kmsd-own-us-east-1-pay"); ok {
		t.Errorf("a policy outside the path owns %v", got)
	}
}

func TestCheckRefuses(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", "/", "pay", "/pay/", "pay//", "a//b/", "Pay/", "a.b/", "pay*/", "${x}/", "pay/\n", "aws/", "aws/x/", strings.Repeat("a", 64) + "/"} {
		if ownership.Check(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}
