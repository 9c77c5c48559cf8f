package server

import (
	"cmp"
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// A warning is a condition that an operator should fix. The kinds in package doctor make them.
type warning = admin.Fix

// withFix replaces the usual fix of a warning's kind.
func withFix(w warning, fix string) warning {
	w.Command = fix
	return w
}

// warn adds warnings to a status. Nothing else may, so that each has a kind and a fix.
func warn(out *admin.GetStatusResponse, warnings ...warning) {
	for _, w := range warnings {
		out.Warnings = append(out.Warnings, w.Warning)
		out.Fixes = append(out.Fixes, w)
	}
}

// host describes how this node is installed.
func (c *Config) host() doctor.Host {
	var seal string
	if len(c.Seals) > 0 {
		seal = c.Seals[0].String()
	}
	runs := doctor.InService
	switch {
	case c.InProcess:
		runs = doctor.InDev
	case c.RemovedDirs != "":
		runs = doctor.InPod
	}
	host := config.DescribeHost(runs, c.Name, c.DataDir, c.ConfigFile, seal)
	host.SealSecret = c.SealSecret
	return host
}

// fitFixes adapts the fixes in a finished status to this node's installation.
func (c *Config) fitFixes(out *admin.GetStatusResponse) {
	host := c.host()
	for i, w := range out.Fixes {
		out.Fixes[i].Command = host.Fit(w.Command)
	}
}

// quorumWarning is for a cluster that tolerates no further failure.
func quorumWarning(q *admin.Quorum) warning {
	if q.Healthy < q.Voters {
		return doctor.WarnUnhealthyVoter.New(q.String())
	}
	return doctor.WarnFewVoters.New(q.String())
}

// addMembersWarnings repeats the warnings that concern the whole cluster, which only some members can
// detect. It also notes copies that postpone the erasure of destroyed secrets.
func (n *Server) addMembersWarnings(out *admin.GetStatusResponse, members []admin.Member) {
	hasDestroyed := n.cluster.State().View().Erasure() != nil
	for _, m := range members {
		for _, w := range doctor.WarningsOf(m.Warnings, m.Fixes) {
			kind := doctor.KindOf(w)
			if kind.Is(doctor.Retains) && hasDestroyed {
				out.DestroyedInBackups = &admin.DestroyedInBackups{InKeptCopies: true}
			}
			isListed := func(own warning) bool { return own.Kind == w.Kind && own.Subject == w.Subject }
			if kind.Is(doctor.Shared) && !slices.ContainsFunc(out.Fixes, isListed) {
				w.Warning += " (reported by " + cmp.Or(m.Name, m.MemberID) + ")"
				warn(out, w)
			}
		}
	}
}

// warningMetrics counts the warnings that a node finds locally.
type warningMetrics struct{ n adminNode }

var (
	warningsDesc = prometheus.NewDesc("kmsd_warnings",
		"Number of warnings in kmsd status, excluding those about failure tolerance, deadlines and the key quota.", nil, nil)
	warningKindsDesc = prometheus.NewDesc("kmsd_warnings_by_kind",
		"The warnings in kmsd_warnings, by kind and level. A kind with the level warning is absent while it does not apply.", []string{"kind", "level"}, nil)
)

// Describe implements prometheus.Collector.
func (warningMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- warningsDesc
	out <- warningKindsDesc
}

// Collect implements prometheus.Collector.
func (m warningMetrics) Collect(out chan<- prometheus.Metric) {
	warnings := m.n.localStatus(context.Background()).Fixes
	out <- prometheus.MustNewConstMetric(warningsDesc, prometheus.GaugeValue, float64(len(warnings)))
	counts := map[string]float64{}
	for _, w := range warnings {
		counts[w.Kind]++
	}
	for _, k := range doctor.Kinds {
		if counts[k.ID] > 0 || k.Level == doctor.Failed {
			out <- prometheus.MustNewConstMetric(warningKindsDesc, prometheus.GaugeValue, counts[k.ID], k.ID, k.Level)
		}
	}
}
