package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/doctor"
)

const (
	// listingWait leaves a probe enough time for the status, which depends on the listing.
	listingWait = 3 * time.Second
	// startingPeriod is enough for a member to learn of certificates that were renewed while it was down.
	startingPeriod = 15 * time.Second
	// maxStretches limits doctor.Facts.History.
	maxStretches = 1024
)

// testListing lists backup.dir, so that kmsd doctor sees a backup as soon as it is added or moved away.
func (n adminNode) testListing(ctx context.Context) []doctor.Result {
	const skipped = "backup.dir was not searched for writes that the cluster lacks"
	run := n.probes.listing.startAfter(ctx, 0, func(ctx context.Context) []doctor.Result {
		if err := n.relistBackups(ctx); err != nil {
			return []doctor.Result{doctor.Backups.Skip(skipped, err, doctor.ShowSettings)}
		}
		return nil
	})
	select {
	case <-run.done:
		return run.results
	case <-time.After(listingWait):
		return []doctor.Result{doctor.Backups.Skip(skipped, context.DeadlineExceeded, doctor.ShowSettings)}
	}
}

// survey stores the facts from which kmsd doctor chooses the next step. It has no results.
func (n adminNode) survey(context.Context) []doctor.Result {
	s := cluster.SurveyOf(n.cluster)
	facts := &doctor.Facts{
		Host: n.cfg.host(), Leads: n.cluster.Status().Leads, Starting: s.Uptime < startingPeriod, Members: n.peersIn(s),
		Custody: n.cfg.custody(), LostState: s.LostState, LostLog: [2]uint64{s.LostTerm, s.LostIndex},
	}
	if n.cluster.Ready() != nil {
		facts.History = stretchesOf(s)
		if ahead := n.backupsAhead(s.State); len(ahead) > 0 {
			facts.BackupAhead = ahead[0]
		}
	}
	n.probes.facts.Store(facts)
	return nil
}

func (n adminNode) peersIn(s *cluster.Survey) (peers []doctor.Peer) {
	scheme := "http://"
	if n.cfg.ServeTLS {
		scheme = "https://"
	}
	for _, id := range append(slices.Sorted(maps.Keys(s.Addresses)), n.cluster.ID()) {
		if _, removed := s.State.View().Removed(id); removed { // without a leader, the node may not have applied that
			continue
		}
		p := doctor.Peer{ID: id, Address: s.Addresses[id], Voter: slices.Contains(s.Voters, id)}
		if record, ok := s.State.View().Node(id); ok {
			p.Name = record.Name
			p.Address = record.Address
			if record.APIAddress != "" {
				p.Endpoint = scheme + record.APIAddress
			}
		}
		peers = append(peers, p)
	}
	return peers
}

// stretchesOf returns doctor.Facts.History.
func stretchesOf(s *cluster.Survey) []fsm.Position {
	ends := []fsm.Position{s.Position}
	for _, m := range slices.Backward(s.State.View().Marks()) {
		if m.End != 0 && len(ends) < maxStretches {
			ends = append(ends, fsm.Position{Mark: m.ID, Index: m.End})
		}
	}
	return ends
}
