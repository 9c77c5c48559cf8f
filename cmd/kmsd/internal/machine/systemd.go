package machine

import (
	"context"
	"slices"
	"strings"
)

// UnitName is the name of kmsd's systemd unit.
const UnitName = "kmsd"

// A Unit says whether systemd can run a node.
type Unit int

// The states of the unit.
const (
	NoSystemd Unit = iota
	NoUnit
	// OtherUnit means that the unit uses another configuration file.
	OtherUnit
	UnitInstalled
)

// FindUnit reports whether systemd is running and has a unit for the node with this configuration file.
func (h Host) FindUnit(ctx context.Context, configFile string) Unit {
	// This fails without systemd, and prints nothing in a chroot.
	out, err := h.run(ctx, nil, "systemctl", "show", "--property=LoadState,ExecStart", UnitName)
	words := strings.Fields(string(out))
	switch {
	case err != nil || len(words) == 0:
		return NoSystemd
	case slices.Contains(words, "LoadState=not-found"):
		return NoUnit
	case slices.Contains(words, configFile), slices.Contains(words, "--config="+configFile):
		return UnitInstalled
	}
	return OtherUnit
}

// StartUnit enables the unit and starts it unless it is running. It does not wait for the node.
func (h Host) StartUnit(ctx context.Context) error {
	if _, err := h.run(ctx, nil, "systemctl", "daemon-reload"); err != nil {
		return err
	}
	if h.UnitFailed(ctx) { // forget the failure, so that UnitFailed reports only a new one
		_, _ = h.run(ctx, nil, "systemctl", "stop", UnitName)
		_, _ = h.run(ctx, nil, "systemctl", "reset-failed", UnitName)
	}
	_, err := h.run(ctx, nil, "systemctl", "enable", "--now", "--no-block", UnitName)
	return err
}

// UnitFailed reports whether the unit has failed, even if systemd is going to restart it.
func (h Host) UnitFailed(ctx context.Context) bool {
	out, _ := h.run(ctx, nil, "systemctl", "show", "--property=SubState", UnitName)
	words := strings.Fields(string(out))
	return slices.Contains(words, "SubState=failed") || slices.Contains(words, "SubState=auto-restart")
}
