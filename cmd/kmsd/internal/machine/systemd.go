package machine

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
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

// unitSetting returns the values of a list in the unit and its drop-ins. isKnown is false unless systemd has
// a unit for this configuration file.
func (h Host) unitSetting(ctx context.Context, configFile, name string) (values []string, isKnown bool) {
	configFile, err := filepath.Abs(configFile)
	if err != nil || h.FindUnit(ctx, configFile) != UnitInstalled {
		return nil, false
	}
	unit, err := h.run(ctx, nil, "systemctl", "cat", UnitName)
	for line := range strings.Lines(string(unit)) {
		key, value, _ := strings.Cut(line, "=")
		value = strings.TrimSpace(value)
		switch {
		case strings.TrimSpace(key) != name:
		case value == "": // this resets the list
			values = nil
		default:
			values = append(values, value)
		}
	}
	return values, err == nil
}

// The ways in which the unit and the EnvironmentFile can disagree.
var (
	ErrEnvironmentMissing = errors.New("the unit loads this file, but it is missing")
	errEnvironmentUnused  = errors.New("the unit does not load this file")
)

// CheckEnvironmentFile returns an error if the service's next start would not get the EnvironmentFile,
// although the unit names it or it exists.
func (h Host) CheckEnvironmentFile(ctx context.Context, configFile string) error {
	files, isKnown := h.unitSetting(ctx, configFile, "EnvironmentFile")
	path, _ := filepath.Abs(EnvironmentFile(configFile)) // unitSetting has checked it
	mayLoad := func(value string) bool {
		matches, _ := filepath.Match(strings.TrimPrefix(value, "-"), path)
		return matches || strings.Contains(value, "%") // only systemd can resolve that
	}
	switch {
	case slices.Contains(files, path) && !Exists(path):
		return fmt.Errorf("%s: %w", path, ErrEnvironmentMissing)
	case isKnown && Exists(path) && !slices.ContainsFunc(files, mayLoad):
		return fmt.Errorf("%s: %w", path, errEnvironmentUnused)
	}
	return nil
}
