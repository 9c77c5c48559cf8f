package deptest_test

import (
	"regexp"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// CI would not notice a test that skips itself.
func TestNoTestSkipsItself(t *testing.T) {
	t.Parallel()
	skip := regexp.MustCompile(`\bt\.Skip(f|Now)?\(`)
	for _, file := range goFiles(t) {
		maySkip := file == "test/kit/sweep/long.go" || file == "test/kit/testhost/testhost.go"
		if !maySkip && skip.MatchString(manual.Read(t, file)) {
			t.Errorf("%s skips a test: use sweep.Long or testhost.Lacks", file)
		}
	}
}
