package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/volume"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// Status is "kmsd status". Its exit code reports whether the node is ready, so that it can be used
// as a health check.
type Status struct{ target.Admin }

// Reach implements target.Command.
func (*Status) Reach() target.Reach { return target.Node | target.Unsigned }

// Run prints the state of the node.
func (c *Status) Run(ctx context.Context, std *cli.Streams) error {
	client, err := c.Client(std)
	if err != nil {
		return err
	}
	s, err := client.Do(ctx, admin.GetStatus, nil)
	if err != nil {
		return err
	}
	switch {
	case c.JSON:
		err = c.Answer(std, s)
	case std.OnTerminal():
		var names NodeNames
		if s.Quorum != nil { // only a leader lists the members
			names = fetchNames(ctx, client)
		}
		err = std.Table(terminalStatusRows(s, names)...)
	default:
		err = std.Table(statusRows(s)...)
	}
	if err == nil && !s.Ready {
		err = errors.New("the node is not ready to serve requests")
	}
	return err
}

func statusRows(s *admin.GetStatusResponse) [][]string { return append(factRows(s), warningRows(s)...) }

func factRows(s *admin.GetStatusResponse) [][]string {
	return slices.Concat(nodeRows(s), hostRows(s), secretRows(s), backupRows(s))
}

// terminalStatusRows puts the warnings right below the readiness, and calls the nodes by their names.
func terminalStatusRows(s *admin.GetStatusResponse, names NodeNames) [][]string {
	rows := slices.Insert(factRows(withoutRoutineErasure(s)), 1, warningRows(s)...)
	for _, row := range rows {
		if row[0] != "Node" && row[0] != "Next command" {
			row[1] = names.Replace(row[1])
		}
	}
	return rows
}

// withoutRoutineErasure returns a status that mentions destroyed secrets only if an operator has to act. The others
// are erased automatically, and appear even if nobody has deleted a key, as after a restore.
func withoutRoutineErasure(s *admin.GetStatusResponse) *admin.GetStatusResponse {
	shown := *s
	isOverdue := func(w admin.Fix) bool { return doctor.KindOf(w) == doctor.WarnNotErased }
	if !slices.ContainsFunc(doctor.WarningsOf(s.Warnings, s.Fixes), isOverdue) {
		shown.DestroyedSecrets = nil
	}
	if d := s.DestroyedInBackups; d != nil && !d.InKeptCopies {
		shown.DestroyedInBackups = nil
	}
	return &shown
}

func warningRows(s *admin.GetStatusResponse) (rows [][]string) {
	for _, text := range s.Notices {
		rows = append(rows, []string{"Notice", text})
	}
	for _, w := range doctor.WarningsOf(s.Warnings, s.Fixes) {
		rows = append(rows, []string{"Warning", w.Warning})
		// kmsd doctor prints all fixes. This one must come before anything else that an operator might try.
		if doctor.KindOf(w).Is(doctor.Compare) {
			command, note := doctor.SplitFix(w.Command)
			rows = append(rows, []string{"Next command", command})
			if note != "" {
				rows = append(rows, []string{"Note", note})
			}
		}
	}
	return rows
}

// nodeRows describes the node's role and progress in the cluster.
func nodeRows(s *admin.GetStatusResponse) [][]string {
	tolerance := "not known"
	if s.Quorum != nil {
		tolerance = strconv.Itoa(s.Quorum.FailureTolerance)
	}
	ready := "yes"
	if !s.Ready {
		ready = "no: " + strings.Join(s.NotReady, "; ")
	}
	rows := [][]string{
		{"Ready", ready},
		{"Name", s.Name},
		{"Node", s.NodeID},
		{"Cluster", s.ClusterID},
		{"Operator account", cmp.Or(s.OperatorAccount, "not known")},
		{"Role", s.Role},
		{"Leader", cmp.Or(s.LeaderID, "not known")},
		{"Failure tolerance", tolerance},
		{"Term", formatNumber(s.Term)},
		{"Applied", formatNumber(s.Applied)},
		{"Stable", formatNumber(s.Stable)},
		{"Release", s.Release},
		{"Cluster version", fmt.Sprintf("%d (this node supports %d)", s.ClusterVersion, s.SupportedVersion)},
	}
	if s.FIPSMode != "" && s.FIPSMode != "off" {
		rows = append(rows, []string{"FIPS mode", s.FIPSMode + " (module " + s.FIPSModule + ")"})
	}
	rows = append(rows, holdRows(s)...)
	for _, m := range s.OtherReleases {
		release := "runs " + m.Release
		if m.Release == "" {
			release = "does not report its release"
		}
		rows = append(rows, []string{"Other release", memberLabel(m.Name, m.Address) + " " + release})
	}
	return rows
}

// holdRows describes who holds the cluster version, and what waits for the next one.
func holdRows(s *admin.GetStatusResponse) (rows [][]string) {
	holders := s.VersionHeldBy
	if s.HoldsVersion {
		holders = append([]string{"this node"}, holders...)
	}
	if len(holders) > 0 {
		rows = append(rows, []string{"Version held by", strings.Join(holders, ", ")})
	}
	if len(s.WaitingFeatures) > 0 {
		rows = append(rows, []string{"Waiting features", strings.Join(s.WaitingFeatures, ", ")})
	}
	return rows
}

// hostRows describes the node's seal, disks, clock and certificates.
func hostRows(s *admin.GetStatusResponse) [][]string {
	rows := [][]string{
		{"Starts", formatNumber(s.Starts)},
		{"Seal", s.Seal},
		{"Disk", describeSpace(s.DiskFree, s.DiskSize)},
	}
	for _, v := range s.Volumes {
		if !slices.Contains(v.Holds, admin.HoldsData) {
			rows = append(rows, []string{"Audit disk", describeSpace(v.Free, v.Size)})
		}
	}
	rows = append(rows, []string{"Clock", fmt.Sprintf("%+d ms from the members' median", s.WallOffset)})
	if s.Lease != nil {
		rows = append(rows, []string{"Lease", leaseText(s.Lease)})
	}
	if !s.CertificateExpires.IsZero() {
		rows = append(rows, []string{"Node certificate", "until " + s.CertificateExpires.UTC().Format(time.RFC3339)})
	}
	if !s.APICertificateExpires.IsZero() {
		rows = append(rows, []string{"API certificate", "until " + s.APICertificateExpires.UTC().Format(time.RFC3339)})
	}
	return rows
}

// secretRows describes where destroyed secrets remain, and a rotation of the root key.
func secretRows(s *admin.GetStatusResponse) (rows [][]string) {
	if d := s.DestroyedSecrets; d != nil {
		rows = append(rows, []string{"Destroyed secrets", "on the disk, sealed, since " + d.Since.UTC().Format(time.RFC3339)})
	}
	if d := s.DestroyedInBackups; d != nil && d.InKeptCopies {
		rows = append(rows, []string{"Destroyed secrets", "in kept copies and in backups of other histories, until you delete them"})
	} else if d != nil {
		until := "until three newer backups exist"
		if !d.Until.IsZero() {
			until = "until " + d.Until.UTC().Format(time.DateOnly)
		}
		rows = append(rows, []string{"Destroyed secrets", "in the cluster's own backups " + until})
	}
	if r := s.RootKeyRotation; r != nil {
		rows = append(rows, []string{"Root key", rootText(r)})
	}
	return rows
}

func backupRows(s *admin.GetStatusResponse) (rows [][]string) {
	for _, r := range s.BackupRecipients {
		rows = append(rows, []string{"Backup recipient", backup.Abbreviate("", r)})
	}
	if !s.LastBackup.IsZero() {
		rows = append(rows, []string{"Last backup", s.LastBackup.UTC().Format(time.RFC3339)})
	}
	if s.Unbacked == nil {
		return rows
	}
	rows = append(rows, []string{"In no backup", server.DescribeKeyCount(*s.Unbacked)})
	if s.OnlyOnNodes != nil && *s.OnlyOnNodes != *s.Unbacked {
		rows = append(rows, []string{"Only on the nodes", server.DescribeKeyCount(*s.OnlyOnNodes)})
	}
	return rows
}

func leaseText(l *admin.Lease) string {
	switch {
	case l.Mode == admin.LeasesOff:
		return "off: every read asks the leader"
	case l.Missing != "":
		return "none: " + l.Missing
	}
	return (time.Duration(l.Remaining) * time.Millisecond).String() + " left"
}

func formatNumber(n uint64) string { return strconv.FormatUint(n, 10) }

func describeSpace(free, size uint64) string {
	return fmt.Sprintf("%s of %s free", volume.FormatSize(float64(free)), volume.FormatSize(float64(size)))
}
