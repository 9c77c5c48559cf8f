package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/crypto/attestation"
	"github.com/kmsd/kmsd/internal/sys/durable"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
)

// A Severity says what a problem does to the node's next start.
type Severity int

// The severities, in ascending order.
const (
	StartAtRisk   Severity = iota // the node starts now, but may not after another event
	StartUnusable                 // the node starts, but clients reject it
	StartFails                    // the node exits
	StartInvalid                  // the node exits, because a setting or the file that it names is invalid
)

// A StartProblem stands in the way of the node's next start.
type StartProblem struct {
	Severity Severity
	Check    doctor.Check
	text     string // has no paths or other values
	cause    error  // may be nil below StartFails
	fix      string
}

// Result returns the problem as a finding of kmsd doctor.
func (p StartProblem) Result() doctor.Result {
	result := p.Check.Warn(p.text, p.cause, p.fix)
	result.Kind = p.kind().ID
	result.Level = p.kind().Level
	return result
}

func (p StartProblem) kind() *doctor.Kind {
	isRisk := p.Severity == StartAtRisk
	switch {
	case p.Check == doctor.Seal && isRisk:
		return doctor.WarnSealAtRisk
	case p.Check == doctor.Seal:
		return doctor.WarnSealFails
	case isRisk:
		return doctor.WarnStartAtRisk
	}
	return doctor.WarnStartFails
}

// String returns the problem as a warning of kmsd status.
func (p StartProblem) String() string {
	if p.cause == nil {
		return p.text
	}
	return p.text + ": " + strings.ReplaceAll(safetext.Redact(p.cause.Error()), "\n", "; ")
}

// A StartCheck is the outcome of loading what a node needs at its start. The start itself, the running
// node, kmsd doctor and kmsd config check all use it. It contacts no service, so they try the seals separately.
type StartCheck struct {
	Problems []StartProblem
	// HSMs must be closed if they are used.
	HSMs  config.HSMs
	roots *attestation.Roots
}

const (
	invalidSettings = "the node would not start with these settings"
	sealInMemory    = "the seal's key file is in RAM, so the node would not start after a reboot"
)

// UnusableFiles is the finding for a node whose own files are missing, damaged or inaccessible.
const UnusableFiles = "the node's files cannot be read or written, so it would not start"

var discardLog = slog.New(slog.DiscardHandler)

// CheckStart checks finalized settings and, if it holds a node, the data directory.
func CheckStart(ctx context.Context, cfg *config.Config, now time.Time) *StartCheck {
	c := checkSettings(ctx, cfg, discardLog, now)
	if hasNode, _ := cluster.HasSealedRoot(cfg.Data); !hasNode { // Config.CheckSeals reports an error
		return c
	}
	c.checkFiles(cfg)
	c.checkListenAddresses(cfg)
	seals, _ := cfg.Seals() // Finalize has parsed them
	if seals.All(cfg.LostAtReboot) {
		c.add(StartAtRisk, doctor.Seal, sealInMemory, nil, fixSealInMemory)
	}
	if cluster.SpareLost(cfg.Data) {
		c.add(StartAtRisk, doctor.Seal, doctor.WarnSpareLost.Title, nil, addSpareSeal(seals))
	}
	return c
}

// Err returns the causes of the problems that have at least the given severity.
func (c *StartCheck) Err(least Severity) error {
	var errs []error
	for _, p := range c.Problems {
		if p.Severity >= least {
			errs = append(errs, p.cause)
		}
	}
	return errors.Join(errs...)
}

func (c *StartCheck) add(severity Severity, check doctor.Check, text string, cause error, fix string) {
	c.Problems = append(c.Problems, StartProblem{severity, check, text, cause, fix})
}

// checkSettings loads the files and profiles that the settings name. log is for the HSMs.
func checkSettings(ctx context.Context, cfg *config.Config, log *slog.Logger, now time.Time) *StartCheck {
	c := new(StartCheck)
	var rootsErr, hsmErr error
	c.roots, rootsErr = cfg.Attestation.Read()
	c.HSMs, hsmErr = cfg.HSM.Read(ctx, log)
	_, devErr := checkDevOrigin(cfg.Data)
	if err := errors.Join(devErr, cfg.CheckOwnSealDisk(), rootsErr, hsmErr, cfg.OIDC.Check(), cfg.XKS.CheckRoots()); err != nil {
		c.add(StartInvalid, doctor.Node, invalidSettings, err, fixSettingsFile)
	}
	for _, files := range cfg.Certificates() {
		c.checkCertificate(files, now)
	}
	if cfg.Audit.Bucket == "" {
		return c
	}
	if _, err := cfg.Audit.OpenBucket(ctx); err != nil {
		c.add(StartFails, doctor.Audit, "the node would not start with this AWS configuration", fmt.Errorf("opening the audit bucket: %w", err), fixAWSProfile)
	}
	return c
}

func (c *StartCheck) checkCertificate(files config.Certificate, now time.Time) {
	verdict, err := files.Judge(now)
	switch leaf := verdict.Leaf; {
	case err != nil:
		c.add(StartInvalid, doctor.Certificates, files.Name+" cannot be loaded, so the node would not start", err, files.Fix)
	case now.Before(leaf.NotBefore), now.After(leaf.NotAfter):
		cause := fmt.Errorf("%s is only valid from %s to %s", files.Cert, leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
		c.add(StartUnusable, doctor.Certificates, "clients would reject "+files.Name+" after a restart", cause, files.Fix)
	}
}

// checkFiles checks the files of an existing node, which the start goes on to open.
func (c *StartCheck) checkFiles(cfg *config.Config) {
	switch err := cluster.CheckFiles(cfg.Data); {
	case err != nil:
		c.add(StartFails, doctor.Node, UnusableFiles, err, RepairFiles(cfg.Data, err))
	case ownerOf(cluster.NodeFile(cfg.Data)) == 0 && ownerOf(cfg.Data) > 0:
		const text = "root has run this node, so the owner of its data directory could not start it"
		c.add(StartAtRisk, doctor.Node, text, nil, resetPermissions(cfg.Data, ownerOf(cfg.Data)))
	}
	const readWrite = 6 // R_OK|W_OK of access(2)
	if err := syscall.Access(cfg.Audit.Dir, readWrite); errors.Is(err, fs.ErrPermission) {
		c.add(StartFails, doctor.Node, UnusableFiles, fmt.Errorf("%s: %w", cfg.Audit.Dir, err), RepairFiles(cfg.Audit.Dir, err))
	}
}

// checkListenAddresses binds each listener's IP address, with a free port because the node may be running.
// A missing address is only a risk: the host may get it before the start.
func (c *StartCheck) checkListenAddresses(cfg *config.Config) {
	var missing []string
	for _, listen := range slices.Concat(cfg.API.Listen, []string{cfg.Cluster.Listen, cfg.Metrics.Listen, cfg.XKS.Listen, cfg.KMIP.Listen}) {
		addr, err := netip.ParseAddrPort(listen)
		if err != nil { // the host is empty or a name
			continue
		}
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr.Addr(), 0)))
		if err == nil {
			_ = conn.Close()
		} else if errors.Is(err, syscall.EADDRNOTAVAIL) {
			missing = append(missing, listen)
		}
	}
	if len(missing) > 0 {
		const text = "this host lacks the IP address of a listener, so the node would not start"
		c.add(StartAtRisk, doctor.Ports, text, errors.New(strings.Join(missing, ", ")), fixSettingsFile)
	}
}

// RepairFiles returns the command that repairs, or else lists, the files in dir that have caused err.
func RepairFiles(dir string, err error) string {
	if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, durable.ErrNotPrivate) {
		return showFiles(dir)
	}
	if owner := ownerOf(dir); owner > 0 {
		return resetPermissions(dir, owner)
	}
	return resetPermissions(dir, os.Geteuid())
}

// ownerOf returns a file's user ID, or -1.
func ownerOf(path string) int {
	info, err := os.Stat(path)
	if err != nil {
		return -1
	}
	return int(info.Sys().(*syscall.Stat_t).Uid)
}
