package kmsclient

import (
	"strings"
	"testing"
)

func TestAdviceIgnoresQuotedInput(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ code, message, advice string }{
		{"InvalidRequestException", "You can't perform this operation on the secret because it was marked for deletion.", "undelete"},
		{"LimitExceededException", "You exceeded the maximum number of versions of a secret: 150.", "a day old"},
		{"ValidationException", "Parameter name must be a fully qualified name.", "begin with one"},
	} {
		check := func(code, message string, want bool) {
			_, text := request{}.explainCall(code, message)
			if strings.Contains(text, c.advice) != want {
				t.Errorf("got %q, want advice: %v", text, want)
			}
		}
		check(c.code, c.message, true)
		check(c.code, "Value '"+c.message+"' failed to satisfy constraint", false)
		check("OtherException", c.message, false)
	}
}
