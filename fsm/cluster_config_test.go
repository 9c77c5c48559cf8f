package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/fsm"
)

// throttle returns settings that bound two quotas.
func throttle() *fsm.Throttle {
	return &fsm.Throttle{Rates: []fsm.Rate{{Quota: "CreateKey", Milli: 5_000}, {Quota: "symmetric", Milli: 250}}}
}

// settings returns the effective settings without their index.
func settings(d *driver) fsm.Config {
	c := d.View().Config()
	c.ModIndex = 0
	return c
}

func wantSettings(t *testing.T, d *driver, want fsm.Config) {
	t.Helper()
	want.BytesPerAccount, want.BytesPerCluster = 128<<20, 512<<20
	if diff := cmp.Diff(settings(d), want, ignoreBlank); diff != "" {
		t.Errorf("settings: -got+want:\n%s", diff)
	}
}

// TestSetConfig changes some settings and checks that the others are unchanged.
func TestSetConfig(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	wantSettings(t, d, fsm.Config{KeysPerRegion: 100_000, AliasesPerKey: 50})
	d.ok(fsm.SetConfig{KeysPerRegion: new(uint32(7))})
	wantSettings(t, d, fsm.Config{KeysPerRegion: 7, AliasesPerKey: 50})
	d.ok(fsm.SetConfig{AliasesPerKey: new(uint32(100_000)), Throttle: &fsm.Throttle{AWS: true}})
	wantSettings(t, d, fsm.Config{KeysPerRegion: 7, AliasesPerKey: 100_000, Throttle: &fsm.Throttle{AWS: true}})
	d.ok(fsm.SetConfig{Throttle: throttle()})
	wantSettings(t, d, fsm.Config{KeysPerRegion: 7, AliasesPerKey: 100_000, Throttle: throttle()})
	d.ok(fsm.SetConfig{KeysPerRegion: new(uint32(10_000_000))})
	wantSettings(t, d, fsm.Config{KeysPerRegion: 10_000_000, AliasesPerKey: 100_000, Throttle: throttle()})
	d.ok(fsm.SetConfig{Throttle: &fsm.Throttle{}})
	wantSettings(t, d, fsm.Config{KeysPerRegion: 10_000_000, AliasesPerKey: 100_000})

	on, off := false, true
	d.ok(fsm.SetConfig{LeasesOff: &off})
	wantSettings(t, d, fsm.Config{KeysPerRegion: 10_000_000, AliasesPerKey: 100_000, LeasesOff: true})
	if !d.LeasesOff() {
		t.Error("leases are not off")
	}
	d.ok(fsm.SetConfig{LeasesOff: &on})

	restored := &driver{Machine: restore(t, persist(t, d.Machine)), t: t, time: d.time}
	wantSettings(t, restored, fsm.Config{KeysPerRegion: 10_000_000, AliasesPerKey: 100_000})
}

// TestThrottleInView checks that a view has the rate limits of the last command that it includes,
// also after a snapshot and in older views. They are not a precondition and delay no response.
func TestThrottleInView(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	want := func(m *fsm.Machine, throttle *fsm.Throttle, since uint64) *fsm.Throttle {
		t.Helper()
		v := m.View()
		got, at := v.Throttle()
		if diff := cmp.Diff(got, throttle, ignoreBlank); diff != "" || at != since {
			t.Errorf("since %d, want %d: -got+want:\n%s", at, since, diff)
		}
		if v.MaxIndex() != 0 || len(v.Reads()) != 0 {
			t.Errorf("the answer depends on index %d and %v", v.MaxIndex(), v.Reads())
		}
		return got
	}
	want(fsm.New(), nil, 0)
	want(d.Machine, nil, 1)
	before := d.View()
	set := d.ok(fsm.SetConfig{Throttle: throttle()})
	first := want(d.Machine, throttle(), set)
	if got, _ := before.Throttle(); got != nil {
		t.Errorf("a view of before has %+v", got)
	}
	want(restore(t, persist(t, d.Machine)), throttle(), set)

	// Setting the same limits keeps the pointer, so that no node resets its counters.
	d.ok(fsm.SetConfig{Throttle: throttle()})
	if again := want(d.Machine, throttle(), set); again != first {
		t.Error("the same rates replaced the rates")
	}
	set = d.ok(fsm.SetConfig{KeysPerRegion: new(uint32(3)), Throttle: throttle()})
	if again := want(d.Machine, throttle(), set); again != first {
		t.Error("another setting replaced the rates")
	}
	set = d.ok(fsm.SetConfig{Throttle: &fsm.Throttle{AWS: true}})
	want(d.Machine, &fsm.Throttle{AWS: true}, set)
	set = d.ok(fsm.SetConfig{Throttle: &fsm.Throttle{}})
	want(d.Machine, nil, set)
}

// TestSettingsConflict checks that a change of the settings conflicts only with commands that read
// them.
func TestSettingsConflict(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	v, blind := d.View(), d.View()
	v.Config()
	blind.Throttle()
	d.ok(fsm.SetConfig{Throttle: throttle()})
	change := fsm.SetConfig{AliasesPerKey: new(uint32(9))}
	if r := d.with(fsm.ReqKey{}, fsm.Meta{Reads: v.Reads()}, change); !r.Conflict {
		t.Errorf("got %+v, want a conflict", r)
	}
	if r := d.with(fsm.ReqKey{}, fsm.Meta{Reads: blind.Reads()}, change); r.Conflict || r.Err != nil {
		t.Errorf("got %+v, want success", r)
	}
}

// TestSettingsInForce checks that new quotas apply to the next command.
func TestSettingsInForce(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(createKey(1))
	d.ok(createAlias("a", 1))
	d.ok(fsm.SetConfig{KeysPerRegion: new(uint32(1)), AliasesPerKey: new(uint32(1))})
	const keys = "You have exceeded the number of KMS keys allowed for this account and Region."
	const aliases = "You have exceeded the number of aliases allowed for this KMS key."
	d.refused(createKey(2), "LimitExceededException", keys)
	d.refused(createAlias("b", 1), "LimitExceededException", aliases)
	d.ok(fsm.SetConfig{KeysPerRegion: new(uint32(2)), AliasesPerKey: new(uint32(2))})
	d.ok(createKey(2))
	d.ok(createAlias("b", 1))
	// A quota below the current usage removes nothing, and only refuses new resources.
	d.ok(setState(2, false))
	d.ok(fsm.SetConfig{KeysPerRegion: new(uint32(1))})
	d.refused(setState(2, true), "LimitExceededException", keys)
	d.ok(setState(1, true))
}

// TestSetConfigRefuses covers arguments that are invalid in every state.
func TestSetConfigRefuses(t *testing.T) {
	t.Parallel()
	rates := func(r ...fsm.Rate) fsm.SetConfig { return fsm.SetConfig{Throttle: &fsm.Throttle{Rates: r}} }
	many := fsm.Throttle{}
	for i := range 257 {
		many.Rates = append(many.Rates, fsm.Rate{Quota: fmt.Sprintf("%03d", i), Milli: 1000})
	}
	for name, c := range map[string]fsm.SetConfig{
		"nothing":        {},
		"no keys":        {KeysPerRegion: new(uint32(0))},
		"too many keys":  {KeysPerRegion: new(uint32(10_000_001))},
		"no aliases":     {AliasesPerKey: new(uint32(0))},
		"many aliases":   {AliasesPerKey: new(uint32(100_001))},
		"both":           {Throttle: &fsm.Throttle{AWS: true, Rates: throttle().Rates}},
		"no quota":       rates(fsm.Rate{Milli: 1000}),
		"long quota":     rates(fsm.Rate{Quota: strings.Repeat("x", 65), Milli: 1000}),
		"too slow":       rates(fsm.Rate{Quota: "x", Milli: 9}),
		"too fast":       rates(fsm.Rate{Quota: "x", Milli: 1_000_000_001}),
		"not sorted":     rates(fsm.Rate{Quota: "b", Milli: 1000}, fsm.Rate{Quota: "a", Milli: 1000}),
		"twice":          rates(fsm.Rate{Quota: "a", Milli: 1000}, fsm.Rate{Quota: "a", Milli: 1000}),
		"too many rates": {Throttle: &many},
		"not UTF-8":      rates(fsm.Rate{Quota: "\xff", Milli: 1000}),
	} {
		if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, c); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
	many.Rates = many.Rates[:256]
	d := started(t, nil)
	d.ok(fsm.SetConfig{Throttle: &many})
	d.ok(rates(fsm.Rate{Quota: strings.Repeat("x", 64), Milli: 10}, fsm.Rate{Quota: "y", Milli: 1_000_000_000}))
}

// TestNewThrottle checks that the rates are sorted.
func TestNewThrottle(t *testing.T) {
	t.Parallel()
	given := []fsm.Rate{{Quota: "symmetric", Milli: 250}, {Quota: "CreateKey", Milli: 5_000}}
	if diff := cmp.Diff(fsm.NewThrottle(given), throttle(), ignoreBlank); diff != "" {
		t.Errorf("-got+want:\n%s", diff)
	}
	if given[0].Quota != "symmetric" {
		t.Error("the list that was given changed")
	}
}
