package auditcmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/audit/store"
	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/wire/admin"
)

// Audit groups the commands on the audit log.
type Audit struct {
	Search auditSearchCmd `cmd:"" effect:"reads" help:"Search the audit logs of all nodes, newest record first. Prints a table on a terminal, and JSON lines otherwise. Without the operators' permission, it searches your own account and Region." example:"kmsd audit search --key orders --since yesterday"`
	Tail   auditTailCmd   `cmd:"" effect:"reads" help:"Show the latest audit records of all nodes and follow new ones. Run it on a node." example:"kmsd audit tail --refused"`
	Verify auditVerifyCmd `cmd:"" effect:"reads" help:"Verify an audit log's hash chain. The exit code is 0 only if it is intact. Whoever can write to the log can truncate it or recompute the chain, so only --members, --after or a bucket's signed digests show deliberate changes. In a bucket, only files that are listed in a digest are verified." example:"kmsd audit verify /var/lib/kmsd/audit"`
}

// auditVerifyCmd is "kmsd audit verify". It asks a node only with --members.
type auditVerifyCmd struct {
	Dir       string   `arg:"" optional:"" default:"/var/lib/kmsd/audit" help:"The directory of an audit log or of a copy, or s3://BUCKET/PREFIX as set in audit.bucket. The log can be verified while a node is writing to it."`
	DigestKey []string `placeholder:"FILE" help:"The public key of audit.digest-key (DER or PEM), for verifying a bucket. Repeat the flag if that setting has changed."`
	After     string   `placeholder:"RECORD:HASH" help:"The last record number and hash that an earlier run printed. Verification fails if the log has since been changed or truncated up to that record."`
	Members   bool     `help:"Ask the node about the copies on other members, and fail if a record that any of them has was changed or truncated. The log is treated as the node's own, unless the directory is named after a member ID."`
	target.Admin
	AuditDir string `env:"KMSD_AUDIT_DIR" placeholder:"DIR" help:"The directory to read if <dir> is not given. Default: the audit subdirectory of --data."`

	hasDir bool // <dir> was given
}

func (c *auditVerifyCmd) Reach() target.Reach {
	reach := target.Cluster | target.Unsigned | target.StaysLocal
	if !c.hasDir {
		reach |= target.LocatesFiles
	}
	if !c.Members {
		reach |= target.Offline
	}
	return reach
}

// AfterApply finds the directory as "kmsd audit search" does.
func (c *auditVerifyCmd) AfterApply(parsed *kong.Context) error {
	c.hasDir = hasArgument(parsed)
	if !c.hasDir {
		c.Dir = cmp.Or(c.AuditDir, filepath.Join(c.Data, "audit"))
	}
	return nil
}

// AuditVerifyResult is the JSON output of "kmsd audit verify" for an intact log.
type AuditVerifyResult struct {
	Files int    `json:"files"`
	First uint64 `json:"firstRecord"` // record number; not 1 if older records were deleted
	Last  uint64 `json:"lastRecord"`
	Head  string `json:"lastHash"` // of the last record, SHA-256 in hexadecimal
	// Copies lists the members' copies that the log was compared with.
	Copies []auditCopy `json:"copies,omitempty"`
	// NotCompared lists the other members, which are unreachable or have no copy.
	NotCompared []auditMember `json:"notCompared,omitempty"`
}

// An auditCopy is a member's copy of the log that is checked.
type auditCopy struct {
	MemberID string `json:"memberId"`
	Name     string `json:"name,omitempty"`
	Last     uint64 `json:"lastRecord"`
}

// An auditMember is a member whose copy could not be compared.
type auditMember struct {
	MemberID string `json:"memberId"`
	Name     string `json:"name,omitempty"`
}

// A comparison holds what the members report about their copies of a log.
type comparison struct {
	copies  []auditCopy
	marks   []store.Mark // the last records of the copies
	without []auditMember
}

// Run reads the whole log.
func (c *auditVerifyCmd) Run(ctx context.Context, std *cli.Streams) error {
	if c.inBucket() {
		return c.verifyBucket(ctx, std)
	}
	mark, err := c.mark()
	if err != nil {
		return err
	}
	var with comparison
	if c.Members {
		if with, err = c.copies(ctx, std); err != nil {
			return err
		}
	}
	sum, err := store.VerifyAfter(c.Dir, append([]store.Mark{mark}, with.marks...)...)
	if err != nil {
		return err
	}
	if c.JSON {
		return json.NewEncoder(std.Out).Encode(AuditVerifyResult{sum.Files, sum.First, sum.Records, sum.Head, with.copies, with.without})
	}
	rows := [][]string{
		{"Files", strconv.Itoa(sum.Files)},
		{"Records", fmt.Sprintf("%d to %d", sum.First, sum.Records)},
		{"Last hash", sum.Head},
	}
	for _, m := range with.copies {
		rows = append(rows, []string{"Copy", fmt.Sprintf("on %s matches up to record %d", cmp.Or(m.Name, m.MemberID), m.Last)})
	}
	for _, m := range with.without {
		rows = append(rows, []string{"Not compared", cmp.Or(m.Name, m.MemberID) + ": it is unreachable or has no copy"})
	}
	return std.Table(rows...)
}

// copies asks the node which members have a copy of the log, and up to which record.
func (c *auditVerifyCmd) copies(ctx context.Context, std *cli.Streams) (out comparison, err error) {
	client, err := c.Client(std)
	if err != nil {
		return out, err
	}
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return out, err
	}
	list, err := client.Do(ctx, admin.ListMembers, nil)
	if err != nil {
		return out, err
	}
	log := filepath.Base(dir)
	if !slices.ContainsFunc(list.Members, func(m admin.Member) bool { return hasCopy(m, log) }) {
		if log, err = c.ownerOf(ctx, client, dir); err != nil {
			return out, err
		}
	}
	out = compareWith(list.Members, log)
	if len(out.copies) == 0 {
		return out, errors.New("no other member has reported a copy of this log")
	}
	return out, nil
}

// ownerOf returns the ID of the node that has written the log in dir. It prefers the local node to the one
// that answers, which a load balancer may have chosen.
func (c *auditVerifyCmd) ownerOf(ctx context.Context, client *adminclient.Client, dir string) (string, error) {
	ownDir, err := filepath.Abs(cmp.Or(c.AuditDir, filepath.Join(c.Data, "audit")))
	if local := c.LocalNode(); err == nil && dir == ownDir && local != "" {
		return local, nil
	}
	status, err := client.Do(ctx, admin.GetStatus, nil)
	if err != nil {
		return "", err
	}
	return status.NodeID, nil
}

// compareWith partitions the members by whether they have reported a copy of a node's log.
func compareWith(members []admin.Member, log string) (out comparison) {
	for _, m := range members {
		before := len(out.copies)
		for _, has := range m.AuditCopies {
			hash, err := hex.DecodeString(has.LastHash)
			if has.MemberID == log && err == nil && len(hash) == len(store.Mark{}.Hash) {
				out.copies = append(out.copies, auditCopy{m.MemberID, m.Name, has.LastRecord})
				out.marks = append(out.marks, store.Mark{Seq: has.LastRecord, Hash: [32]byte(hash)})
			}
		}
		if len(out.copies) == before && m.MemberID != log {
			out.without = append(out.without, auditMember{m.MemberID, m.Name})
		}
	}
	return out
}

func hasCopy(m admin.Member, log string) bool {
	return slices.ContainsFunc(m.AuditCopies, func(c admin.AuditCopy) bool { return c.MemberID == log })
}

// mark parses --after.
func (c *auditVerifyCmd) mark() (mark store.Mark, err error) {
	if c.After == "" {
		return mark, nil
	}
	mark, ok := store.ParseMark(c.After)
	if !ok || mark.Seq == 0 {
		return mark, &cli.ExitError{Code: cli.ExitUsage, Err: errors.New("--after must be RECORD:HASH, a record number and a hash of 64 hexadecimal digits")}
	}
	return mark, nil
}
