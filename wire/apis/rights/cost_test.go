package rights

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// Any caller can have a node recognize a text, so a long value must not be repeated for each of many short ones.
func TestRecognitionTakesLittleMemory(t *testing.T) {
	numbered := func(format string) string {
		var items []string
		for i := range 400 {
			items = append(items, fmt.Sprintf(format, i))
		}
		return strings.Join(items, ",")
	}
	team := func(provider string) string {
		return `{"Statement":[{"Principal":{"Federated":"/` + provider + `"},"Condition":{"ForAnyValue:StringEquals":{"g":["a"]},
			"ForAllValues:StringNotEquals":{` + numbered(`"%d":[]`) + `}}}]}`
	}
	prefixes := func(region string) string {
		return `{"Statement":[{"Sid":"NameKeys1","Resource":["arn:aws:kms:` + region + `:111122223333:key/*"],
			"Condition":{"StringLike":{"aws:ResourceTag/kmsd:prefix":[` + numbered(`"%d/*"`) + `]}}}]}`
	}
	for name, text := range map[string]string{
		"long provider":    team(strings.Repeat("a", 4000)),
		"escaped provider": team(strings.Repeat("<", 250)),
		"long Region":      prefixes(strings.Repeat("a", 4000)),
		"short Region":     prefixes("us-east-1"),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, isTeamTrust := TeamTrustOf(text, "111122223333")
		_, isPolicy := Of(text)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; isTeamTrust || isPolicy || allocated > 4<<20 {
			t.Errorf("%s: %d characters took %d bytes, with the results %t and %t", name, len(text), allocated, isTeamTrust, isPolicy)
		}
	}
}
