package server

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/version"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/wire/admin"
)

// adminNode adapts a Server to the admin API.
type adminNode struct{ *Server }

const (
	// roleTimeout is the timeout for asking the leader about this node's role.
	roleTimeout = time.Second
	// maxClockSkew is the clock skew above which the status warns: the difference between this node's
	// wall clock and the median of all members' clocks.
	maxClockSkew = time.Second
	// leaderWaitTimeout is how long Members waits for a leader. It is long enough for an election.
	leaderWaitTimeout = 3 * time.Second
)

// Status implements adminapi.Node. It answers even when the node cannot serve.
func (n adminNode) Status(ctx context.Context) (*admin.GetStatusResponse, error) {
	out := n.localStatus(ctx)
	index, digest := n.cluster.Digest() // not in localStatus: it may hash the whole state
	out.StateDigest, out.DigestIndex = hex.EncodeToString(digest[:]), index
	if out.Suspended != nil {
		n.addOverdue(out.Suspended)
	}
	n.addClusterStatus(ctx, out)
	n.deadlines.addStatus(ctx, out)
	warn(out, keyQuotaWarnings(n.cluster.State().View())...)
	n.cfg.fitFixes(out)
	return out, nil
}

// localStatus returns the status that this node can report without contacting other members.
func (n adminNode) localStatus(ctx context.Context) *admin.GetStatusResponse {
	out := n.nodeStatus(ctx)
	n.addBackupStatus(out)
	n.addRootKeyStatus(out)
	warn(out, doctor.WarnTrustPolicies.Each(n.trustWarnings())...)
	warn(out, doctor.WarnByteQuota.Each(byteQuotaWarnings(n.cluster.State().View()))...)
	warn(out, n.exampleSecretWarnings()...)
	warn(out, n.kmipWarnings()...)
	warn(out, n.clockWarnings()...)
	n.addSuspended(out)
	return out
}

// nodeStatus returns the status of this node, with only the warnings that are specific to it.
func (n adminNode) nodeStatus(ctx context.Context) *admin.GetStatusResponse {
	s := n.cluster.Status()
	out := &admin.GetStatusResponse{
		ClusterID:             s.ClusterID,
		NodeID:                s.NodeID,
		Name:                  n.cfg.Name,
		OperatorAccount:       s.OperatorAccount,
		Release:               version.Current().Version,
		ClusterVersion:        s.ClusterVersion,
		SupportedVersion:      s.Supports,
		HoldsVersion:          n.holdsVersion(&s),
		WaitingFeatures:       waitingFeatures(&s),
		Custody:               n.cfg.custody(),
		Role:                  admin.RoleUnknown,
		LeaderID:              s.LeaderID,
		Term:                  s.Term,
		Applied:               s.Applied,
		Stable:                s.Stable,
		Starts:                s.Starts,
		Seal:                  s.SealKind,
		DiskFree:              s.DiskFree,
		DiskSize:              s.DiskTotal,
		WallOffset:            s.ClockAhead.Milliseconds(),
		CertificateExpires:    s.CertificateEnds,
		APICertificateExpires: n.apiCertificateExpiry(),
	}
	addFIPSStatus(out)
	n.addStaleStatus(out)
	n.addFenceStatus(out)
	warn(out, n.nodeWarnings(&s)...)
	warn(out, stallWarnings(s.Stall)...)
	warn(out, identityWarnings(&s)...)
	warn(out, splitWarnings(n.cluster.FormerMembers(), n.cluster.RecoveredMembers(), n.cluster.IsFormerFenced)...)
	warn(out, n.historyWarnings(&s)...)
	volumes, volumeWarnings := n.volumeStatus()
	out.Volumes = volumes
	warn(out, volumeWarnings...)
	warn(out, n.auditWarnings()...)
	warn(out, n.proxyWarnings()...)
	out.Lease = &admin.Lease{Mode: admin.LeasesOn, Remaining: s.Lease.Milliseconds()}
	if s.LeasesOff {
		out.Lease.Mode = admin.LeasesOff
	}
	if s.NoLease != nil {
		out.Lease.Missing = s.NoLease.Error()
	}
	if s.Leads {
		out.Role = admin.RoleLeader
	}
	if s.Unpurged != nil {
		out.DestroyedSecrets = &admin.DestroyedSecrets{Index: s.Unpurged.Index, Since: s.Unpurged.Since.UTC()}
	}
	if err := n.ready(ctx); err != nil {
		out.NotReady = append(out.NotReady, err.Error())
	}
	if n.draining.Load() {
		out.NotReady = append(out.NotReady, errDraining.Error())
	}
	out.Ready = len(out.NotReady) == 0
	return out
}

// addClusterStatus asks the leader, if there is one, for this node's role, the other members'
// releases and the cluster's failure tolerance, and adds them to out.
func (n adminNode) addClusterStatus(ctx context.Context, out *admin.GetStatusResponse) {
	if out.LeaderID == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, roleTimeout)
	defer cancel()
	list, err := n.membersFromLeader(ctx)
	if err != nil {
		return
	}
	view := n.cluster.State().View()
	for _, member := range list.Members {
		supports := member.Version
		if record, ok := view.Node(member.MemberID); ok { // it is higher for a member that holds the version
			supports = max(supports, record.Version)
		}
		isDown := member.Release == "" && !member.Healthy && supports == out.SupportedVersion
		switch {
		case member.MemberID == out.NodeID:
			out.Role = member.Role
		case member.Release != out.Release && !isDown:
			out.OtherReleases = append(out.OtherReleases, admin.OtherRelease{
				MemberID: member.MemberID,
				Name:     member.Name,
				Address:  member.Address,
				Release:  member.Release,
			})
		}
	}
	addHolders(out, list.Members)
	addFloorWarnings(out, list.Members)
	n.addMembersWarnings(out, list.Members)
	warn(out, n.copyLagWarnings(list.Members)...)
	out.Quorum = &list.Quorum
	if out.Quorum.FailureTolerance == 0 {
		warn(out, quorumWarning(out.Quorum))
	}
}

// apiCertificateExpiry returns when the API certificate expires. It returns the zero time if there is
// no certificate yet, or for plain HTTP.
func (n adminNode) apiCertificateExpiry() time.Time {
	if n.apiCerts == nil {
		return time.Time{}
	}
	return n.apiCerts.NotAfter().UTC()
}

// nodeWarnings returns warnings about conditions that an operator should fix.
func (n adminNode) nodeWarnings(s *cluster.Status) []warning {
	out := append([]warning(nil), n.cfg.warnings...)
	add := func(kind *doctor.Kind, text string) { out = append(out, kind.New(text)) }
	now := n.cfg.now()
	if s.ClockAhead.Abs() > maxClockSkew {
		add(doctor.WarnClockSkew, fmt.Sprintf("clock skew: the wall clock differs from the members' median by %v", s.ClockAhead))
	}
	out = append(out, n.certificateWarnings(s.CertificateEnds)...)
	if n.holdsVersion(s) {
		out = append(out, holdWarning(s.ClusterVersion, "this node"))
	}
	if s.SpareLost {
		lost := doctor.WarnSpareLost.New(doctor.WarnSpareLost.Title + ": add it again with kmsd seal change")
		out = append(out, withFix(lost, addSpareSeal(n.cfg.Seals)))
	}
	out = append(out, n.nextStart.warnings()...)
	out = append(out, doctor.WarnAuditTarget.Each(n.auditTargetWarnings())...)
	if s.Snapshots != nil {
		add(doctor.WarnSnapshots, "writing snapshots has been failing since "+s.Snapshots.Since.UTC().Format(time.RFC3339)+", so the Raft log keeps growing: "+s.Snapshots.Err.Error())
	}
	if s.Divergence != "" {
		add(doctor.WarnDiverged, s.Divergence)
	}
	if s.LostEntry != 0 {
		add(doctor.WarnLostEntry, fmt.Sprintf("the last append to the Raft log, from entry %d, was unreadable at this start and was dropped. "+
			"Unless a power failure interrupted it, an acknowledged write is lost: check the last writes in the audit log", s.LostEntry))
	}
	if s.Unpurged != nil && now.Sub(s.Unpurged.Since) > cluster.PurgeLimit {
		add(doctor.WarnNotErased, "secrets that were destroyed at "+s.Unpurged.Since.UTC().Format(time.RFC3339)+" may still be on the disk: check the log for the cause")
	}
	return out
}

// Members implements adminapi.Node. Without a leader it asks the members directly, because that is
// when an operator most needs to know which of them are reachable.
func (n adminNode) Members(ctx context.Context) (*admin.ListMembersResponse, error) {
	leaderCtx, cancel := context.WithTimeout(ctx, leaderWaitTimeout)
	defer cancel()
	out, err := n.membersFromLeader(leaderCtx)
	if known := n.cluster.KnownMembers(); err != nil && len(known) > 0 {
		reports := n.cluster.Reports(ctx)
		for i := range known {
			_, known[i].Healthy = reports[known[i].ID]
		}
		out, err = listMembers(known, reports), nil
		for i := range out.Members { // only a leader knows these
			out.Members[i].LastContact, out.Members[i].Lag, out.Members[i].Lease = nil, nil, nil
		}
	}
	return out, err
}

// membersFromLeader returns the leader's view of the members, combined with each member's own report.
func (n adminNode) membersFromLeader(ctx context.Context) (*admin.ListMembersResponse, error) {
	list, err := n.cluster.Members(ctx)
	if err != nil {
		return nil, err
	}
	for i := range list {
		if list[i].Name == "" && n.cfg.NameOf != nil {
			list[i].Name = n.cfg.NameOf(list[i].ID)
		}
	}
	return listMembers(list, n.cluster.Reports(ctx)), nil
}

func listMembers(list []cluster.MemberStatus, reports map[string]cluster.Report) *admin.ListMembersResponse {
	out := &admin.ListMembersResponse{Members: make([]admin.Member, len(list)), Quorum: admin.Quorum(cluster.QuorumOf(list))}
	out.CriticalSites = cluster.CriticalSites(list)
	for i, member := range list {
		report := reports[member.ID]
		out.Members[i] = admin.Member{
			MemberID:   member.ID,
			Name:       cmp.Or(member.Name, report.Name),
			Address:    member.Address,
			APIAddress: member.APIAddress,
			Role:       member.Role,
			Site:       member.Site,
			NonVoter:   member.NonVoter,
			StaleUntil: member.StaleUntil,
			Healthy:    member.Healthy,
			Version:    member.Version,
			Release:    report.Release,
			NotReady:   report.NotReady,
			Warnings:   report.Warnings,
		}
		addDetails(&out.Members[i], &report)
		for _, c := range report.Copies {
			out.Members[i].AuditCopies = append(out.Members[i].AuditCopies, admin.AuditCopy{
				MemberID:   c.Node,
				LastRecord: c.Record,
				LastHash:   hex.EncodeToString(c.Hash[:]),
			})
		}
		if member.Role != cluster.RoleAdmitted {
			silent, lease := member.SilentFor.Milliseconds(), member.Lease.Milliseconds()
			out.Members[i].LastContact, out.Members[i].Lag, out.Members[i].Lease = &silent, &member.Lag, &lease
		}
	}
	for i, m := range out.Members {
		if doctor.ForkWarning(out.Members, m.MemberID) != "" { // it is not behind, but on another history
			out.Members[i].Lag = nil
		}
	}
	return out
}

// Leave implements adminapi.Node. Data that only this process holds is written to the cluster after
// the node has stopped serving calls and while it is still a member. If leaving fails, the node
// resumes serving.
func (n adminNode) Leave(ctx context.Context, force bool) error {
	quiesced := false
	err := n.cluster.Leave(ctx, force, func(ctx context.Context) error {
		quiesced = true
		err := n.quiesce(ctx)
		n.service.Flush(ctx)
		return err
	})
	if err != nil && quiesced {
		n.resume()
	}
	return err
}

// NewAPIAuthority implements adminapi.Node.
func (n adminNode) NewAPIAuthority() (fsm.AuthorityKey, error) { return n.cluster.NewAPIAuthority() }

// NewToken implements adminapi.Node.
func (n adminNode) NewToken(v *fsm.View, spec adminapi.TokenSpec) (adminapi.Token, error) {
	text, create, err := n.cluster.NewJoinToken(v, fsm.JoinToken{
		Created: spec.Created, Expires: spec.Expires, Uses: spec.Uses, CIDRs: spec.CIDRs, CreatedBy: spec.CreatedBy,
	})
	return adminapi.Token{ID: create.Token.ID, Text: text, Create: &create}, err
}

// devNode adapts a node of "kmsd dev" to the admin API. It cannot leave the cluster, because all
// nodes run in one process, which exits when any of them stops.
type devNode struct{ adminNode }

var errDevMembership = &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "The nodes of kmsd dev cannot leave the cluster or be removed."}

// Leave implements adminapi.Node.
func (devNode) Leave(context.Context, bool) error { return errDevMembership }

// ChangeSeal implements adminapi.Node.
func (devNode) ChangeSeal(context.Context, []string) (string, []string, error) {
	return "", nil, &awstypes.Error{Code: awstypes.CodeUnsupportedOperation, Message: "The seal of kmsd dev cannot be changed."}
}

// RemovePeer implements adminapi.Node.
func (devNode) RemovePeer(context.Context, string, bool) error { return errDevMembership }

var errDraining = errors.New("the node is shutting down")
