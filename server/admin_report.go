package server

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/service/adminapi/deadline"
	"github.com/kmsd/kmsd/wire/admin"
)

// reportDetails is the content of cluster.Report.Details, in JSON. Later releases may add members.
type reportDetails struct {
	// Commands are the fixes of the report's warnings, in the same order.
	Commands              []string              `json:"commands"`
	Volumes               []admin.Volume        `json:"volumes"`
	CertificateExpires    time.Time             `json:"certificateExpires"`
	APICertificateExpires time.Time             `json:"apiCertificateExpires"`
	Traffic               []admin.TrafficMinute `json:"traffic"`
	HoldsVersion          bool                  `json:"holdsVersion,omitempty"`
	Refusals              []deadline.Refusal    `json:"refusals,omitempty"`
	// Kinds has the kind, level and subject of each warning.
	Kinds []admin.Fix `json:"kinds,omitempty"`
}

// report returns the status that this node reports to the other members.
func (n adminNode) report(ctx context.Context) cluster.Report {
	s := n.nodeStatus(ctx)
	n.cfg.fitFixes(s)
	details := reportDetails{
		Volumes: s.Volumes, CertificateExpires: s.CertificateExpires, APICertificateExpires: s.APICertificateExpires,
		Traffic: n.traffic.lastHour(n.cfg.now()), HoldsVersion: s.HoldsVersion, Refusals: n.deadlines.refusals.Latest(),
	}
	for _, fix := range s.Fixes {
		details.Commands = append(details.Commands, fix.Command)
		details.Kinds = append(details.Kinds, admin.Fix{Kind: fix.Kind, Level: fix.Level, Subject: fix.Subject})
	}
	text, _ := json.Marshal(details) // after an error, the report has no details
	return cluster.Report{
		Name: s.Name, Release: s.Release, NotReady: s.NotReady, Warnings: s.Warnings, Copies: n.auditCopies(), Details: text,
	}
}

// detailsOf reports false if the details are missing, or do not match the report's warnings.
func detailsOf(report *cluster.Report) (details reportDetails, ok bool) {
	err := json.Unmarshal(report.Details, &details)
	warnings := len(report.Warnings)
	return details, err == nil && len(details.Commands) == warnings && len(details.Kinds) == warnings
}

// addDetails adds the details of its report to a member.
func addDetails(member *admin.Member, report *cluster.Report) {
	details, ok := detailsOf(report)
	if !ok {
		return
	}
	member.Volumes, member.HoldsVersion = details.Volumes, details.HoldsVersion
	member.CertificateExpires, member.APICertificateExpires = details.CertificateExpires, details.APICertificateExpires
	for i, text := range report.Warnings {
		w := details.Kinds[i]
		w.Warning = text
		w.Command = safetext.Line(details.Commands[i])
		member.Fixes = append(member.Fixes, w)
	}
	member.Fixes = doctor.WarningsOf(member.Warnings, member.Fixes)
}

// clusterTraffic is adminapi.Config.Traffic.
func (n *Server) clusterTraffic(ctx context.Context) *admin.GetTrafficResponse {
	out := &admin.GetTrafficResponse{Nodes: []admin.NodeTraffic{}}
	reports := n.cluster.Reports(ctx)
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		report := reports[id]
		if details, ok := detailsOf(&report); ok {
			out.Nodes = append(out.Nodes, admin.NodeTraffic{MemberID: id, Name: report.Name, Minutes: details.Traffic})
		}
	}
	return out
}
