package admin

import (
	"errors"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/wire"
)

// The values of the setting throttle.
const (
	// ThrottleOff disables rate limits.
	ThrottleOff = "off"
	// ThrottleAWS applies AWS's request quotas.
	ThrottleAWS = "aws"
	// ThrottleCustom applies the operator's rates. A quota without a rate is unlimited.
	ThrottleCustom = "custom"
)

// The values of the setting lease.mode.
const (
	// LeasesOn lets nodes serve reads under a lease.
	LeasesOn = "on"
	// LeasesOff makes every read contact the leader, which confirms its leadership with a quorum.
	LeasesOff = "off"
)

// The bounds of the cluster's settings.
const (
	MaxKeysPerRegion = 10_000_000
	MaxAliasesPerKey = 100_000
	MaxStoredBytes   = 1 << 40
	MaxRates         = 256
	MaxRegions       = 100
	maxQuotaName     = 64 // bytes
	// MinRate is one request in 100 seconds, MaxRate a million a second.
	MinRate Rate = 10
	MaxRate Rate = 1_000_000_000
)

// regionPattern is that of the API model of KMS.
const regionPattern = `^([a-z]+-){2,3}\d+$`

// Rate is a request rate, in thousandths of a request per second. Its text and its
// JSON are requests per second: 0.25, 5, 10000.
type Rate int64

// perSecond is one request per second.
const perSecond = 1000

// String returns requests per second, without needless zeros.
func (r Rate) String() string { return strconv.FormatFloat(float64(r)/perSecond, 'f', -1, 64) }

// ParseRate parses requests per second, with up to three decimal places.
func ParseRate(text string) (Rate, error) {
	whole, fraction, _ := strings.Cut(text, ".")
	digits := whole + (fraction + "000")[:max(3, len(fraction))]
	n, err := strconv.ParseUint(digits, 10, 62)
	if err != nil || whole == "" || strings.HasSuffix(text, ".") || len(fraction) > 3 {
		return 0, errors.New("a rate is a number of requests per second, such as 5 or 0.25, with at most three decimal places")
	}
	return Rate(n), nil
}

// MarshalJSON returns a number.
func (r Rate) MarshalJSON() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalJSON takes what MarshalJSON returns.
func (r *Rate) UnmarshalJSON(text []byte) (err error) {
	*r, err = ParseRate(string(text))
	return err
}

// GetConfigRequest asks for the cluster's settings.
type GetConfigRequest struct{}

// SetConfigRequest changes the cluster's settings. Nil fields leave their settings unchanged.
type SetConfigRequest struct {
	// KeysPerRegion bounds the customer managed keys of an account in a Region: 1
	// to 10,000,000.
	KeysPerRegion *int `json:"keysPerRegion,omitempty"`
	// AliasesPerKey bounds the aliases of a key: 1 to 100,000.
	AliasesPerKey *int    `json:"aliasesPerKey,omitempty"`
	Throttle      *string `json:"throttle,omitempty"` // off, aws or custom
	// Rates maps quota names to rates, and requires the throttle mode custom. It has at most 256
	// entries, with names of at most 64 bytes. Decode does not check the rates' range.
	Rates     map[string]Rate `json:"rates,omitempty"`
	LeaseMode *string         `json:"leaseMode,omitempty"` // on or off
	// Regions lists the Regions in which KMS is served. An empty list means all.
	Regions []string `json:"regions,omitzero"`
	// Routes replace all routes to the proxies of custom key stores; decoding bounds only their number.
	Routes []Route `json:"xksRoutes,omitzero"`
	// AccountBytes and ClusterBytes bound the secrets and parameters of one account and of all
	// accounts: 1 byte to 1 TiB.
	AccountBytes *int `json:"accountBytes,omitempty"`
	ClusterBytes *int `json:"clusterBytes,omitempty"`
	// RotationFunctions replace all rotation functions; decoding bounds only their number.
	RotationFunctions []RotationFunction `json:"rotationFunctions,omitzero"`
	// StaleReadsSeconds is how long a node that is cut off serves reads: 0, or MinStaleReads to MaxStaleReads.
	StaleReadsSeconds *int `json:"staleReadsSeconds,omitempty"`
}

// Settings are the cluster's current settings, as returned by GetConfig and SetConfig.
type Settings struct {
	KeysPerRegion int    `json:"keysPerRegion"`
	AliasesPerKey int    `json:"aliasesPerKey"`
	Throttle      string `json:"throttle"`
	// Rates holds the effective request rates by quota, even if they are AWS's.
	Rates     map[string]Rate `json:"rates,omitempty"`
	LeaseMode string          `json:"leaseMode"`
	// Regions lists the Regions in which KMS is served. It is empty if all are.
	Regions      []string `json:"regions,omitempty"`
	Routes       []Route  `json:"xksRoutes,omitempty"`
	AccountBytes int      `json:"accountBytes,omitempty"`
	ClusterBytes int      `json:"clusterBytes,omitempty"`
	// RotationFunctions have no keys.
	RotationFunctions []RotationFunction `json:"rotationFunctions,omitempty"`
	StaleReadsSeconds int                `json:"staleReadsSeconds,omitempty"`
}

var (
	ruleKeysPerRegion = wire.IntRule{Min: 1, Max: MaxKeysPerRegion}
	ruleAliasesPerKey = wire.IntRule{Min: 1, Max: MaxAliasesPerKey}
	ruleStoredBytes   = wire.IntRule{Min: 1, Max: MaxStoredBytes}
	ruleLeaseMode     = wire.TextRule{Values: []string{LeasesOn, LeasesOff}}
	ruleRegion        = wire.TextRule{Min: 1, Max: 32, Pattern: matching(regionPattern)}
	ruleRegions       = wire.ListRule{Max: MaxRegions, Element: &ruleRegion}
	ruleThrottle      = wire.TextRule{Values: []string{ThrottleOff, ThrottleAWS, ThrottleCustom}}
)

func (v *SetConfigRequest) check(c *wire.Checker) {
	c.Int("keysPerRegion", v.KeysPerRegion, &ruleKeysPerRegion)
	c.Int("aliasesPerKey", v.AliasesPerKey, &ruleAliasesPerKey)
	c.OptionalText("throttle", v.Throttle, &ruleThrottle)
	c.OptionalText("leaseMode", v.LeaseMode, &ruleLeaseMode)
	c.Texts("regions", v.Regions, &ruleRegions)
	c.Int("accountBytes", v.AccountBytes, &ruleStoredBytes)
	c.Int("clusterBytes", v.ClusterBytes, &ruleStoredBytes)
	if v.StaleReadsSeconds != nil && *v.StaleReadsSeconds != 0 {
		c.Int("staleReadsSeconds", v.StaleReadsSeconds, &ruleStaleSeconds)
	}
}

// AppendJSON implements wire.Response.
func (v *Settings) AppendJSON(dst []byte) []byte { return appendJSON(dst, v) }
