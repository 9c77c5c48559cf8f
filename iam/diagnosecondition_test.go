package iam_test

import (
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
)

func TestDiagnoseConditionValues(t *testing.T) {
	t.Parallel()
	const date, general = `a date must be written as "2030-12-31"`, "it must be an object such as"
	for condition, want := range map[string]string{
		`{"DateLessThan":{"aws:CurrentTime":"2030-12-31 23:59:59"}}`:                               date,
		`{"Bool":{"aws:k":"true"},"datelessthanIfExists":{"aws:k":["2030","12/31/2030"]}}`:         date,
		`{"NumericEquals":{"aws:k":"1,5"},"DateLessThan":{"aws:CurrentTime":"2030-12-31T23:59Z"}}`: "a number must",
		`{"Null":{"aws:k":"yes"}}`:                     `it must be "true" or "false"`,
		`{"NotIpAddress":{"aws:SourceIp":"10.0.0.*"}}`: "an address must",
		`{"BinaryEquals":{"aws:k":"!"}}`:               "it must be base64",
		`{"DateLessThen":{"aws:CurrentTime":"2030"}}`:  "there is no such operator",
		`{"DateLessThan":"2030"}`:                      general,
	} {
		text := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*","Condition":` + condition + `}}`
		if f := iam.Diagnose(text, iam.IdentityPolicy); f == nil || !strings.HasPrefix(f.Reason, want) {
			t.Errorf("%s: got %+v, want the reason %q", condition, f, want)
		}
	}
}
