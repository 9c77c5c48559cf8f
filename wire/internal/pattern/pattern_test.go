package pattern_test

import (
	"testing"

	_ "github.com/kmsd/kmsd/wire/admin"
	_ "github.com/kmsd/kmsd/wire/cloudtrail"
	_ "github.com/kmsd/kmsd/wire/iam"
	"github.com/kmsd/kmsd/wire/internal/pattern"
	_ "github.com/kmsd/kmsd/wire/kms"
	_ "github.com/kmsd/kmsd/wire/secretsmanager"
	_ "github.com/kmsd/kmsd/wire/ssm"
	_ "github.com/kmsd/kmsd/wire/sts"
	_ "github.com/kmsd/kmsd/wire/xks"
)

// ofAPIs has the patterns of the imported packages, without those that tests declare.
var ofAPIs = pattern.Declared()

// use returns the value with which using a pattern panics, or nil.
func use(p *pattern.Pattern) (failure any) {
	defer func() { failure = recover() }()
	p.Matches("")
	return nil
}

func TestDeclaredPatternsCompile(t *testing.T) {
	t.Parallel()
	if len(ofAPIs) < 80 {
		t.Errorf("got %d declared patterns, want at least 80", len(ofAPIs))
	}
	for _, p := range ofAPIs {
		if failure := use(p); failure != nil {
			t.Error(failure)
		}
	}
}

func TestDeclareCompilesAtFirstUse(t *testing.T) {
	t.Parallel()
	for _, malformed := range []string{"(", "a)(b"} {
		if use(pattern.Declare(malformed, malformed)) == nil {
			t.Errorf("%s: got no panic, want one", malformed)
		}
	}
}
