package server

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// featuresSince lists what operators gain with each cluster version.
var featuresSince = map[uint32][]string{
	2: {"retry deduplication per credential"},
	3: {"backups"},
	4: {"node names", "root key and CA rotation"},
	5: {"federation", "custom and external key stores"},
	6: {"kmsd restore of a whole cluster", "tracking which keys are in no backup", "extra backups of new keys"},
	7: {"Secrets Manager", "Parameter Store", "console sign-in links", "storage quotas"},
	8: {"KMIP"},
	9: {"compressed copies of audit logs", "faster writes"},
	10: {"protection from clock jumps", "restoring single secrets, parameters and KMIP objects", "key policy resets",
		"promoting replica secrets whose policy denies by Region", "rotating managed keys", "purging closed accounts"},
	11: {"sites and non-voters", "stale reads", "kmsd recover --take-over", "the console's managed policies"},
	12: {"a fence that outlives the node that took over", "protection from restored and copied disks"},
	13: {"checks that backups still restore", "keeping the last backup of a deleted value", "remembering restored keys and values",
		"resource policies in a full cluster", "rotating a chosen field of a secret", "kmsd sso setup", "blocking subjects", "naming the person in chained sessions"},
	14: {"retiring key material", "the authors of secrets' versions"},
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
	return n.cfg.HoldVersion && s.ClusterVersion > 0 && s.ClusterVersion < s.Supports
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
