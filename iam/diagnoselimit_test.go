package iam

import (
	"strings"
	"testing"
)

func withCondition(condition string) string {
	return `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"kms:*","Resource":"*","Condition":` + condition + `}]}`
}

// Following the nesting to its end would take cubic time.
func TestDiagnoseStopsAtTheDepthOfTheGrammar(t *testing.T) {
	t.Parallel()
	f := Diagnose(withCondition(strings.Repeat(`{"a":`, 200)+"1"+strings.Repeat("}", 200)), KeyPolicy)
	if want := "Statement[0].Condition.a.a.a"; f == nil || f.Element != want {
		t.Errorf("got %+v, want a fault at %s", f, want)
	}
}

// Trying each value under the long name would take quadratic time.
func TestDiagnoseLimitsWhatItParses(t *testing.T) {
	t.Parallel()
	key := "kms:" + strings.Repeat("a", 15000)
	f := Diagnose(withCondition(`{"StringEquals":{"`+key+`":[`+strings.Repeat("1,", 7000)+`{}]}}`), KeyPolicy)
	if f == nil || f.Element != "Statement[0].Condition.StringEquals."+key {
		t.Errorf("got %.200v, want a fault at the condition key", f)
	}
}
