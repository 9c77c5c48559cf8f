// Package doctor holds what a running node and kmsd doctor have in common: the table of warnings, the
// commands that they advise, and the checks of disks, audit files, swap and certificates.
//
// Trust: its inputs are the node's settings and what the kernel reports. A result's Text and Fix come
// from kmsd itself. Its Detail may quote settings and other servers.
package doctor

import (
	"strings"

	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Result is one finding.
type Result = admin.CheckResult

// The levels of results.
const (
	OK      = "ok"
	Warning = "warning"
	Failed  = "failed"
	Skipped = "skipped" // the check could not be made
)

// A Check is the subject of results.
type Check string

// The checks.
const (
	Cluster      Check = "cluster"
	Node         Check = "node"
	Ports        Check = "ports"
	Clock        Check = "clock"
	DiskSync     Check = "disk-sync"
	DiskSpace    Check = "disk-space"
	Audit        Check = "audit"
	Swap         Check = "swap"
	Seal         Check = "seal"
	Certificates Check = "certificates"
	Deadlines    Check = "deadlines"
	Backups      Check = "backups"
	Restore      Check = "restore"
)

// Checks lists the checks in the order in which they are printed.
var Checks = []Check{Cluster, Node, Ports, Clock, DiskSync, DiskSpace, Audit, Swap, Seal, Certificates, Deadlines, Backups, Restore}

// OK returns the result of a check that has passed.
func (c Check) OK(text string) Result { return Result{Check: string(c), Level: OK, Text: text} }

// Warn returns a result for a risk. cause may be nil.
func (c Check) Warn(text string, cause error, fix string) Result {
	return c.result(Warning, text, cause, fix)
}

// Fail returns a result for something that does not work. cause may be nil.
func (c Check) Fail(text string, cause error, fix string) Result {
	return c.result(Failed, text, cause, fix)
}

// Skip returns the result of a check that could not be made. cause may be nil.
func (c Check) Skip(text string, cause error, fix string) Result {
	return c.result(Skipped, text, cause, fix)
}

func (c Check) result(level, text string, cause error, fix string) Result {
	r := Result{Check: string(c), Level: level, Text: text, Fix: fix}
	if cause != nil {
		r.Detail = detail(cause.Error())
	}
	return r
}

// maxDetail limits a Detail, in bytes.
const maxDetail = 1000

func detail(text string) string {
	text = strings.ReplaceAll(safetext.Redact(text), "\n", "; ")
	return strings.ToValidUTF8(text[:min(len(text), maxDetail)], "")
}
