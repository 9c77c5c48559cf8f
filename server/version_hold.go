package server

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/cluster/lease"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// featuresSince lists what operators gain with each cluster version above fsm.FloorVersion.
var featuresSince = map[uint32][]string{
	14: {"retiring key material", "the authors of secrets' versions"},
	15: {
		"the protection against late attempts of a write",
		"rollbacks that keep revocations",
		"deleting a closed account's keys",
		"the byte quotas for keys' descriptions and aliases",
	},
}

// waitingFeatures lists the features that this release has but the cluster's version lacks.
func waitingFeatures(s *cluster.Status) (features []string) {
	for v := s.ClusterVersion + 1; s.ClusterVersion > 0 && v <= s.Supports; v++ {
		features = append(features, featuresSince[v]...)
	}
	return features
}

// holdsVersion reports whether this node keeps the cluster from a version that it supports.
func (n *Server) holdsVersion(s *cluster.Status) bool {
	return n.cfg.HoldVersion && s.ClusterVersion >= fsm.FloorVersion && s.ClusterVersion < s.Supports
}

// addHolders lists the members that hold the cluster version. A node that does not hold it warns
// about the others, because it has no warning of its own.
func addHolders(out *admin.GetStatusResponse, members []admin.Member) {
	for _, m := range members {
		if m.HoldsVersion && m.MemberID != out.NodeID {
			out.VersionHeldBy = append(out.VersionHeldBy, cmp.Or(m.Name, m.MemberID))
		}
	}
	if len(out.VersionHeldBy) > 0 && !out.HoldsVersion {
		warn(out, holdWarning(out.ClusterVersion, strings.Join(out.VersionHeldBy, ", ")))
	}
}

func holdWarning(version uint32, holders string) warning {
	return doctor.WarnVersionHeld.New(fmt.Sprintf("cluster version %d is held by %s: to release it, after which you cannot roll back, "+
		"restart every node that has KMSD_CLUSTER_HOLD_VERSION (cluster.hold-version) without it", version, holders))
}

// addFloorWarnings names the members that keep the cluster below fsm.FloorVersion.
func addFloorWarnings(out *admin.GetStatusResponse, members []admin.Member) {
	if out.ClusterVersion == 0 || out.ClusterVersion >= fsm.FloorVersion {
		return
	}
	for _, m := range members {
		// A member that lags or is short of space still lets the version rise.
		isHeard := m.Healthy || (m.LastContact != nil && *m.LastContact < lease.Silence.Milliseconds())
		if m.MemberID == out.NodeID || (isHeard && m.Version >= fsm.FloorVersion) {
			continue
		}
		text := fmt.Sprintf("%s keeps the cluster at version %d, and writes, scheduled tasks and automatic backups need version %d: "+
			"start it with this release, or remove it", cmp.Or(m.Name, m.MemberID), out.ClusterVersion, fsm.FloorVersion)
		fix := doctor.FixRemovePeer(m.MemberID) + " # if it is gone for good"
		warn(out, withFix(doctor.WarnVersionTooOld.About(m.MemberID, text), fix))
	}
}
