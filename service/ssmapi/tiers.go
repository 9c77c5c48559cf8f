package ssmapi

import (
	"unicode/utf8"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

const (
	tierStandard    = "Standard"
	tierAdvanced    = "Advanced"
	tierIntelligent = "Intelligent-Tiering"

	// The limits on a value, in characters. KMS encrypts a standard SecureString directly, so its limit
	// counts bytes.
	maxStandardValue = 4096
	maxAdvancedValue = 8192
)

var (
	errDowngrade = invalid("This parameter uses the advanced-parameter tier. You can't downgrade a parameter from the " +
		"advanced-parameter tier to the standard-parameter tier. If necessary, you can delete the advanced parameter " +
		"and recreate it as a standard parameter.")
	errStandardValue = invalid("Standard tier parameters support a maximum parameter value of 4096 characters. To create " +
		"a larger parameter value, upgrade the parameter to use the advanced-parameter tier. For more information, see " +
		"https://docs.aws.amazon.com/systems-manager/latest/userguide/parameter-store-advanced-parameters.html")
	errStandardSecure   = invalid("A SecureString in the standard tier can have a maximum of 4096 bytes. Use the advanced-parameter tier.")
	errStandardPolicies = invalid("Parameter policies are supported only in the advanced-parameter tier.")
)

func tierName(advanced bool) string {
	if advanced {
		return tierAdvanced
	}
	return tierStandard
}

// chooseTier sets the tier of the command's version. last is the previous version, or empty.
func chooseTier(r *service.Request, c *fsm.PutParameter, in *wire.PutParameterRequest, last *fsm.ParameterVersion) error {
	v, tier := &c.Version, in.Tier
	if tier == "" {
		tier = currentSetting(r, defaultTierSetting).Value
	}
	long, hasPolicies := utf8.RuneCountInString(string(in.Value)) > maxStandardValue, len(v.Policies) > 0
	large := long || v.Type == typeSecure && len(in.Value) > maxStandardValue
	switch {
	case last.Advanced && in.Tier == tierStandard:
		return errDowngrade
	case last.Advanced || tier == tierAdvanced:
		v.Advanced = true
	case tier == tierIntelligent:
		c.AnyTier = true
		v.Advanced = large || hasPolicies || v.Number == 1 && r.View.StandardParametersFull(v.Account, v.Region)
	case long:
		return errStandardValue
	case large:
		return errStandardSecure
	case hasPolicies:
		return errStandardPolicies
	}
	return nil
}
