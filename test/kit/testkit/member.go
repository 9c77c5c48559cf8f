package testkit

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/wire/admin"
)

// The member IDs that a Solo's Member reports.
const (
	MemberID      = "0b9c1f0e-1111-4a4a-8b8b-000000000001"
	OtherMemberID = "0b9c1f0e-2222-4a4a-8b8b-000000000002"
)

// Member is a fake cluster node for the admin API. It records the calls that it receives. Its hooks
// must be set while no call is in progress.
type Member struct {
	// Fault, if set, runs with the method's name before each method. The method returns its error.
	Fault func(ctx context.Context, method string) error
	// BackupErr is the error that Backup returns after writing the first bytes.
	BackupErr error

	mu     sync.Mutex
	done   []string // guarded by mu
	tokens []string // guarded by mu
}

var _ adminapi.Node = (*Member)(nil)

func (m *Member) begin(ctx context.Context, method, what string) error {
	if m.Fault != nil {
		if err := m.Fault(ctx, method); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done = append(m.done, method+what)
	return nil
}

// Done returns what the member was asked to do and has done, in order.
func (m *Member) Done() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.done)
}

// Tokens returns the texts of the tokens that were made.
func (m *Member) Tokens() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.tokens)
}

// Status returns a fixed status.
func (m *Member) Status(ctx context.Context) (*admin.GetStatusResponse, error) {
	if err := m.begin(ctx, "Status", ""); err != nil {
		return nil, err
	}
	return &admin.GetStatusResponse{
		ClusterID: ClusterID, NodeID: MemberID, OperatorAccount: Account, Release: "test", ClusterVersion: 1, SupportedVersion: 2,
		Ready: true, Role: admin.RoleLeader,
		LeaderID: MemberID, Term: 3, Applied: 70, Stable: 69, Starts: 2, Seal: "memory", DiskFree: 1 << 30, DiskSize: 1 << 31, WallOffset: -3,
	}, nil
}

// Backup writes placeholder text instead of a backup.
func (m *Member) Backup(w io.Writer, state *fsm.Snapshot) error { return m.write("Backup", w, state) }

// LocalBackup is like Backup.
func (m *Member) LocalBackup(w io.Writer, state *fsm.Snapshot) error {
	return m.write("LocalBackup", w, state)
}

// Export is like Backup.
func (m *Member) Export(w io.Writer, state *fsm.Snapshot) error { return m.write("Export", w, state) }

// ExportWithReceipt is like Backup.
func (m *Member) ExportWithReceipt(w io.Writer, state *fsm.Snapshot) error {
	return m.write("ExportWithReceipt", w, state)
}

func (m *Member) write(method string, w io.Writer, state *fsm.Snapshot) error {
	if err := m.begin(context.Background(), method, fmt.Sprintf(" of %d keys", state.Keys())); err != nil {
		return err
	}
	_, err := io.WriteString(w, "backup")
	return errors.Join(err, m.BackupErr)
}

// ConfirmBackup accepts every receipt.
func (m *Member) ConfirmBackup(ctx context.Context, _ *fsm.Snapshot, receipt string, _ bool) error {
	return m.begin(ctx, "ConfirmBackup", " "+receipt)
}

// Probe returns this member, without results.
func (m *Member) Probe(context.Context) *admin.ProbeClusterResponse {
	return &admin.ProbeClusterResponse{Nodes: []admin.NodeProbe{{MemberID: MemberID}}}
}

// KMIPListener reports that there is none.
func (m *Member) KMIPListener() *admin.KMIPListener { return new(admin.KMIPListener) }

// Members returns two members, unsorted.
func (m *Member) Members(ctx context.Context) (*admin.ListMembersResponse, error) {
	if err := m.begin(ctx, "Members", ""); err != nil {
		return nil, err
	}
	contact, lag := int64(240), uint64(1)
	return &admin.ListMembersResponse{Quorum: admin.Quorum{Voters: 2, Healthy: 2, Needed: 2}, Members: []admin.Member{
		{MemberID: OtherMemberID, Address: "node2.example:9401", APIAddress: "node2.example:9400", Role: admin.RoleVoter,
			Healthy: true, LastContact: &contact, Lag: &lag, Version: 1},
		{MemberID: MemberID, Address: "node1.example:9401", Role: admin.RoleLeader, Healthy: true, Version: 1},
	}}, nil
}

// Usage returns the usage of one account.
func (m *Member) Usage(ctx context.Context, in *admin.GetUsageRequest) (*admin.GetUsageResponse, error) {
	if err := m.begin(ctx, "Usage", " of "+in.Month); err != nil {
		return nil, err
	}
	return &admin.GetUsageResponse{Month: in.Month, Usage: []admin.Usage{{AccountID: Account, KeyMonths: 0.5}}}, nil
}

// Leave records that the node left.
func (m *Member) Leave(ctx context.Context, force bool) error {
	return m.begin(ctx, "Leave", forced(force))
}

// RemovePeer records that a member was removed. It knows only the other one.
func (m *Member) RemovePeer(ctx context.Context, id string, force bool) error {
	if id != OtherMemberID {
		return &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The member " + id + " does not exist."}
	}
	return m.begin(ctx, "RemovePeer", " "+id+forced(force))
}

// ChangeSeal records that the seals were changed.
func (m *Member) ChangeSeal(ctx context.Context, seals []string) (string, []string, error) {
	return MemberID, nil, m.begin(ctx, "ChangeSeal", fmt.Sprint(" to ", seals))
}

// StartStaleReads records the call.
func (m *Member) StartStaleReads(ctx context.Context, _ time.Duration) (*admin.StaleReads, error) {
	return new(admin.StaleReads), m.begin(ctx, "StartStaleReads", "")
}

// StopStaleReads records the call.
func (m *Member) StopStaleReads(ctx context.Context) (*admin.StaleReads, error) {
	return new(admin.StaleReads), m.begin(ctx, "StopStaleReads", "")
}

// Unfence records the call.
func (m *Member) Unfence() error { return m.begin(context.Background(), "Unfence", "") }

// NewAPIAuthority returns a CA with placeholder text as its certificate.
func (m *Member) NewAPIAuthority() (fsm.AuthorityKey, error) {
	return fsm.AuthorityKey{Cert: []byte("next api"), SealedKey: []byte("sealed")}, m.begin(context.Background(), "NewAPIAuthority", "")
}

func forced(force bool) string {
	if force {
		return " by force"
	}
	return ""
}

// NewToken creates a real join token for a CA that does not exist.
func (m *Member) NewToken(_ *fsm.View, spec adminapi.TokenSpec) (adminapi.Token, error) {
	if err := m.begin(context.Background(), "NewToken", ""); err != nil {
		return adminapi.Token{}, err
	}
	token := trust.NewToken(sha256.Sum256([]byte("authority")))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tokens = append(m.tokens, token.Text())
	return adminapi.Token{ID: token.ID, Text: token.Text(), Create: fsm.TokenCreate{Token: fsm.JoinToken{
		ID: token.ID, PublicKey: token.PublicKey(), Created: spec.Created, Expires: spec.Expires,
		Uses: spec.Uses, CIDRs: spec.CIDRs, CreatedBy: spec.CreatedBy,
	}}}, nil
}
