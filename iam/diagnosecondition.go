package iam

import "strings"

// valueForms say how the values of an operator are written (AWS: "Condition operators").
var valueForms = map[family]string{
	familyDate:    `a date must be written as "2030-12-31", "2030-12-31T23:59:59Z", "2030-12-31T23:59:59+01:00" or in seconds since 1970`,
	familyNumeric: `a number must be written as "10" or "2.5"`,
	familyBool:    `it must be "true" or "false"`,
	familyNull:    `it must be "true" or "false"`,
	familyIP:      `an address must be written as "192.0.2.7", "192.0.2.0/24" or "2001:db8::/32"`,
	familyBinary:  "it must be base64",
}

// explainConditionValue gives a more precise reason for a fault that was found in a value of a Condition.
func explainConditionValue(condition value, f *Fault) {
	if message := f.Refusal.Message; message == lenientCondition || message == misusedGroupIDs || message == misusedFlag {
		f.Reason = "" // the value is well-formed
		return
	}
	operators, _ := condition.parts()
	for _, p := range operators {
		op, known := parseOperator(p.name)
		inside := p.value.at < f.Offset && f.Offset < p.value.at+len(p.text)
		if form := valueForms[op.family]; known && inside && form != "" {
			f.Reason = form
		}
		if !known && inside && strings.HasSuffix(f.Refusal.Message, p.name) {
			statement, _, _ := strings.Cut(f.Element, ".")
			f.Offset, f.Element, f.Reason = p.at, statement+".Condition."+p.name, "there is no such operator"
		}
	}
}
