package fsm

import (
	"cmp"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The defaults of resource quotas, which are those of AWS (AWS: "Resource quotas"), and the
// highest values that a setting may have.
const (
	defaultKeysPerRegion = 100_000
	defaultAliasesPerKey = 50
	MaxKeysPerRegion     = 10_000_000
	MaxAliasesPerKey     = 100_000
)

// Config holds the replicated settings. A quota of 0 means the default.
type Config struct {
	Versioned
	// KeysPerRegion bounds the customer managed keys of one account in one
	// Region, in whatever state.
	KeysPerRegion uint32 `cbor:"1,keyasint,omitempty"`
	// AliasesPerKey bounds the aliases of one key.
	AliasesPerKey uint32 `cbor:"2,keyasint,omitempty"`
	// Throttle holds the request rate limits; nil for none.
	Throttle *Throttle `cbor:"3,keyasint,omitempty"`
	// LeasesOff disables read leases, so that every read contacts the leader.
	LeasesOff bool `cbor:"4,keyasint,omitempty"`
	// Regions are those in which KMS is served.
	Regions Regions `cbor:"5,keyasint,omitempty"`
	// Routes are the network routes to the XKS proxies of custom key stores; nil for none.
	Routes *Routes `cbor:"6,keyasint,omitempty"`
	// BytesPerAccount and BytesPerCluster bound the secrets and parameters of one account, in all
	// Regions, and of all accounts together.
	BytesPerAccount uint64 `cbor:"7,keyasint,omitempty"`
	BytesPerCluster uint64 `cbor:"8,keyasint,omitempty"`
	// RotationFunctions are the endpoints that rotate secrets; nil for none.
	RotationFunctions *RotationFunctions `cbor:"9,keyasint,omitempty"`
	// StaleReads is for how many milliseconds a node may serve reads after it last proved its state current; 0 for never.
	StaleReads int64 `cbor:"10,keyasint,omitempty"`
	// FormerStaleUntil is when the earlier, higher values of StaleReads end for nodes that have missed
	// their change, in milliseconds since 1970.
	FormerStaleUntil int64 `cbor:"11,keyasint,omitempty"`
}

func (*Config) appendID(dst []byte) []byte { return append(dst, configID...) }

const configID = "config"

// Throttle configures request rate limits. The state holds only the limits: the nodes count
// requests and interpret the quota names. The zero value limits nothing.
type Throttle struct {
	// AWS is set if AWS's request quotas apply. They are built into each node, and Rates is empty.
	AWS bool `cbor:"1,keyasint,omitempty"`
	// Rates are the operator's limits, sorted by quota. Other quotas are unlimited.
	Rates []Rate `cbor:"2,keyasint,omitempty"`
}

// Rate is the rate limit of one request quota.
type Rate struct {
	_     struct{} `cbor:",toarray"`
	Quota string
	// Milli is the limit in thousandths of a request per second.
	Milli uint32
}

const (
	// MinRate and MaxRate are the range of Rate.Milli: from one request in 100 seconds to a million
	// per second.
	MinRate = 10
	MaxRate = 1_000_000_000
	// maxRates limits the length of Throttle.Rates.
	maxRates = 256
	// maxQuotaName limits a quota's name, in bytes.
	maxQuotaName = 64
)

func (t *Throttle) off() bool { return !t.AWS && len(t.Rates) == 0 }

// same reports whether two rate limit settings are equal. Either may be nil.
func (t *Throttle) same(u *Throttle) bool {
	if t == nil || u == nil {
		return t == u
	}
	return t.AWS == u.AWS && slices.Equal(t.Rates, u.Rates)
}

func (t *Throttle) check() error {
	switch {
	case t.AWS && len(t.Rates) > 0:
		return errors.New("request rates that are AWS's and others at once")
	case len(t.Rates) > maxRates:
		return errors.New("too many request rates")
	}
	for i, r := range t.Rates {
		switch {
		case r.Quota == "" || len(r.Quota) > maxQuotaName:
			return errors.New("a request rate of no quota")
		case r.Milli < MinRate || r.Milli > MaxRate:
			return errors.New("a request rate out of range")
		case i > 0 && t.Rates[i-1].Quota >= r.Quota:
			return errors.New("request rates that are not sorted")
		}
	}
	return nil
}

// NewThrottle returns a Throttle with the given limits, which may be in any order.
func NewThrottle(rates []Rate) *Throttle {
	sorted := slices.SortedFunc(slices.Values(rates), func(a, b Rate) int { return cmp.Compare(a.Quota, b.Quota) })
	return &Throttle{Rates: sorted}
}

// withDefaults returns a copy of the settings in which unset quotas have their defaults.
func (c *Config) withDefaults() Config {
	out := *c
	if out.KeysPerRegion == 0 {
		out.KeysPerRegion = defaultKeysPerRegion
	}
	if out.AliasesPerKey == 0 {
		out.AliasesPerKey = defaultAliasesPerKey
	}
	out.BytesPerAccount = cmp.Or(out.BytesPerAccount, DefaultBytesPerAccount)
	out.BytesPerCluster = cmp.Or(out.BytesPerCluster, DefaultBytesPerCluster)
	return out
}

// config returns the effective settings.
func (r *root) config() Config {
	if r.settings == nil {
		return (&Config{}).withDefaults()
	}
	return r.settings.withDefaults()
}

// Config returns the effective settings, in which unset quotas have their defaults.
func (v *View) Config() Config {
	if rec, ok := v.get(tableConfig, configID).(*Config); ok {
		return rec.withDefaults()
	}
	return (&Config{}).withDefaults()
}

// Throttle returns the rate limits, or nil for none, and the log index of the last change to any
// setting. The read set and MaxIndex do not change, because no response shows the limits and no
// write is decided from them. The pointer stays the same until the limits change or a snapshot is
// restored.
func (v *View) Throttle() (t *Throttle, since uint64) {
	if v.root.settings == nil {
		return nil, 0
	}
	if !v.IsCommitted(v.root.settings.ModIndex) { // Raft may reuse that index
		return v.root.settings.Throttle, 0
	}
	return v.root.settings.Throttle, v.root.settings.ModIndex
}

// LeasesOff reports whether the published state disables read leases.
func (m *Machine) LeasesOff() bool { return m.published.Load().config().LeasesOff }

// SetConfig changes settings. A nil field leaves its setting unchanged. A quota may be set below
// the current usage: nothing is removed, but new resources are refused.
type SetConfig struct {
	KeysPerRegion *uint32 `cbor:"1,keyasint,omitempty"`
	AliasesPerKey *uint32 `cbor:"2,keyasint,omitempty"`
	// Throttle replaces the rate limits. The zero Throttle removes them.
	Throttle  *Throttle `cbor:"3,keyasint,omitempty"`
	LeasesOff *bool     `cbor:"4,keyasint,omitempty"`
	// Regions replaces the Regions in which KMS is served. The command is refused if it omits a
	// Region that has keys. Version 2 of the command added this field.
	Regions *Regions `cbor:"5,keyasint,omitempty"`
	// Routes replaces the routes. Version 3 of the command added this field.
	Routes *Routes `cbor:"6,keyasint,omitempty"`
	// Version 4 of the command added the byte quotas and the rotation functions.
	BytesPerAccount   *uint64            `cbor:"7,keyasint,omitempty"`
	BytesPerCluster   *uint64            `cbor:"8,keyasint,omitempty"`
	RotationFunctions *RotationFunctions `cbor:"9,keyasint,omitempty"`
	// Version 5 of the command added this field.
	StaleReads *int64 `cbor:"10,keyasint,omitempty"`
}

// command returns the first version that has all fields which are set, so that members of
// earlier cluster versions know the command.
func (c SetConfig) command() (Type, uint8) {
	if c.StaleReads != nil {
		return TypeSetConfig, 5
	}
	if c.BytesPerAccount != nil || c.BytesPerCluster != nil || c.RotationFunctions != nil {
		return TypeSetConfig, 4
	}
	if c.Routes != nil {
		return TypeSetConfig, 3
	}
	if c.Regions == nil {
		return TypeSetConfig, 1
	}
	return TypeSetConfig, 2
}

func (c SetConfig) check() error {
	switch {
	case c == SetConfig{}:
		return errors.New("a change of no setting")
	case outOfRange(c.KeysPerRegion, MaxKeysPerRegion) || outOfRange(c.AliasesPerKey, MaxAliasesPerKey),
		outOfRange(c.BytesPerAccount, MaxStoredBytes) || outOfRange(c.BytesPerCluster, MaxStoredBytes):
		return errors.New("a quota out of range")
	case c.StaleReads != nil && (*c.StaleReads < 0 || *c.StaleReads > MaxStaleReads):
		return errors.New("a limit of stale reads out of range")
	}
	errs := []error{c.Routes.check(), c.RotationFunctions.check()}
	if c.Throttle != nil {
		errs = append(errs, c.Throttle.check())
	}
	if c.Regions != nil {
		errs = append(errs, c.Regions.check())
	}
	return errors.Join(errs...)
}

func outOfRange[N uint32 | uint64](quota *N, most N) bool {
	return quota != nil && (*quota == 0 || *quota > most)
}

func setConfig(t *txn, c *SetConfig) (*awstypes.Error, error) {
	existing := new(Config)
	if t.state.settings != nil {
		existing = t.state.settings
	}
	changed := *existing
	if c.KeysPerRegion != nil {
		changed.KeysPerRegion = *c.KeysPerRegion
	}
	if c.AliasesPerKey != nil {
		changed.AliasesPerKey = *c.AliasesPerKey
	}
	if c.BytesPerAccount != nil {
		changed.BytesPerAccount = *c.BytesPerAccount
	}
	if c.BytesPerCluster != nil {
		changed.BytesPerCluster = *c.BytesPerCluster
	}
	if c.Throttle != nil {
		changed.setThrottle(c.Throttle)
	}
	if c.StaleReads != nil {
		changed.setStaleReads(*c.StaleReads, t.now)
	}
	if c.LeasesOff != nil {
		changed.LeasesOff = *c.LeasesOff
	}
	if c.Regions != nil {
		if refusal := t.checkExcludedRegions(*c.Regions); refusal != nil {
			return refusal, nil
		}
		changed.Regions = *c.Regions
	}
	if c.Routes != nil {
		changed.Routes = c.Routes
		if len(c.Routes.List) == 0 {
			changed.Routes = nil
		}
	}
	if c.RotationFunctions != nil {
		changed.RotationFunctions = c.RotationFunctions
		if len(c.RotationFunctions.List) == 0 {
			changed.RotationFunctions = nil
		}
	}
	if changed != *existing {
		t.put(tableConfig, &changed)
	}
	return nil, nil
}

// checkExcludedRegions refuses Regions that leave out one which is in use.
func (t *txn) checkExcludedRegions(regions Regions) *awstypes.Error {
	if region := t.excludedRegionWithKeys(regions); region != "" {
		return &awstypes.Error{Code: awstypes.CodeConflict,
			Message: "There are keys in the Region " + region + ", which is not among those named. Nothing was changed."}
	}
	if region := t.excludedRegionWithParameters(regions); region != "" {
		return conflictError("There are parameters in the Region " + region + ", which is not among those named. Nothing was changed.")
	}
	if region := t.excludedRegionWithSecrets(regions); region != "" {
		return conflictError("There are secrets in the Region " + region + ", which is not among those named. Nothing was changed.")
	}
	if region := t.excludedRegionWithKMIPObjects(regions); region != "" {
		return conflictError("There are KMIP objects in the Region " + region + ", which is not among those named. Nothing was changed.")
	}
	return nil
}

// setThrottle replaces the rate limits only if they differ, so that an unchanged setting does not
// reset the nodes' request counters.
func (c *Config) setThrottle(t *Throttle) {
	if t.off() {
		t = nil
	}
	if !t.same(c.Throttle) {
		c.Throttle = t
	}
}
