package ssmapi_test

import (
	"slices"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

func policies(all ...obj) string { return text(all) }

func parameterPolicy(kind string, attributes obj) obj {
	return obj{"Type": kind, "Version": "1.0", "Attributes": attributes}
}

func expiresAfter(d time.Duration) obj {
	return parameterPolicy("Expiration", obj{"Timestamp": testkit.Began.Add(d).Format(time.RFC3339Nano)})
}

func warnsBefore(n any, unit string) obj {
	return parameterPolicy("ExpirationNotification", obj{"Before": n, "Unit": unit})
}

func unchangedFor(n any, unit string) obj {
	return parameterPolicy("NoChangeNotification", obj{"After": n, "Unit": unit})
}

func TestParameterPoliciesSurviveOverwrites(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("p", "v", "Tier", "Advanced", "Policies", policies(expiresAfter(time.Hour)))
	c.overwrite("p", "v")
	shown := list{obj{"PolicyText": text(expiresAfter(time.Hour)), "PolicyType": "Expiration", "PolicyStatus": "Pending"}}
	same(t, c.describe("p")["Policies"], shown)
	c.overwrite("p", "v", "Policies", "[]")
	c.overwrite("p", "v", "Policies", "[{ }]")
	same(t, c.all("GetParameterHistory", obj{"Name": "p"}, "Policies"), list{shown, shown, list{}, list{}})
}

func TestARepeatedExpirationCountsOnce(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.put("once", "v", "Tier", "Advanced", "Policies", policies(expiresAfter(time.Hour)))
	c.put("twice", "v", "Tier", "Advanced", "Policies", policies(expiresAfter(time.Hour), expiresAfter(time.Hour)))
	same(t, c.describe("twice")["Policies"], c.describe("once")["Policies"])
}

func TestParameterPolicyRefusals(t *testing.T) {
	t.Parallel()
	c := start(t)
	const attribute = "InvalidPolicyAttributeException"
	for given, code := range map[string]string{
		"[": validation, "{}": validation, "null": validation, "[1]": attribute,
		policies(parameterPolicy("Rotation", obj{})):                       "InvalidPolicyTypeException",
		policies(expiresAfter(time.Hour), expiresAfter(time.Minute)):       "IncompatiblePolicyException",
		policies(slices.Repeat([]obj{unchangedFor(1, "Days")}, 11)...):     "PoliciesLimitExceededException",
		policies(with(expiresAfter(time.Hour), "Version", "2.0")):          attribute,
		policies(expiresAfter(0)):                                          attribute,
		policies(parameterPolicy("Expiration", obj{"Timestamp": "later"})): attribute,
		policies(parameterPolicy("Expiration", obj{"Color": "red"})):       attribute,
		policies(warnsBefore("0", "Days")):                                 attribute,
		policies(warnsBefore("1", "Minutes")):                              attribute,
		policies(unchangedFor("9223372036854775807", "Days")):              attribute,
	} {
		c.refused("PutParameter", newString("p", "v", "Tier", "Advanced", "Policies", given), code)
	}
}
