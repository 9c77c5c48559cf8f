package cluster

import (
	"bytes"
	"context"
	"crypto/x509"
	"time"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
)

// After every removal, the cluster CA and the gossip key are rotated, because the removed node knew
// them. Each step is one command. The next step depends only on the state, so any leader can resume
// the rotation:
//
//	announced   Next is set before the removal, to record that a rotation is due.
//	created     After the removal, Next is replaced and a new gossip key is added.
//	in use      Once every member durably trusts Next, it becomes Current and the new
//	            gossip key becomes primary. Members renew their certificates immediately.
//	done        Once Current has issued every member's certificate, no other CA is trusted.
//
// A member that is down delays the rotation until it returns or is removed. Otherwise it would
// reject the other members' certificates on its return.

// rotationStallTimeout is how long a rotation may go without a step before it counts as stalled by
// a member.
const rotationStallTimeout = 6 * time.Second

// isRotating reports whether a CA rotation is in progress and not stalled.
func (l *leadership) isRotating(a *fsm.Authority) bool {
	last := max(l.since.Boot, time.Duration(l.members.rotated.Load()))
	return len(a.Trusted) > 1 && l.n.clock.Boot()-last < rotationStallTimeout
}

// advanceRotation records the time of a rotation step.
func (l *leadership) advanceRotation() { l.members.rotated.Store(int64(l.n.clock.Boot())) }

// announceRotation records in the state that a rotation is due. The CA that it creates as a marker
// is never used, so it does not matter if this node's clock is wrong.
func (l *leadership) announceRotation(ctx context.Context) error {
	l.advanceRotation()
	view := l.n.machine.View()
	a := view.Authority()
	if a == nil || a.Next != nil {
		return nil
	}
	return l.makeNext(ctx, view, a, l.n.clock.Wall())
}

// rotate performs the next step of a CA rotation. more reports whether there was one.
func (l *leadership) rotate(ctx context.Context) (more bool, err error) {
	view := l.n.machine.View()
	a, g := view.Authority(), view.GossipKeys()
	switch {
	case a == nil || g == nil:
		return false, nil
	case a.Next != nil && !l.members.nextFresh:
		now, err := l.agreedTime(ctx)
		if err != nil {
			return false, err
		}
		if err := l.addGossipKey(ctx, view, g); err != nil {
			return false, err
		}
		view = l.n.machine.View() // now includes the new gossip key
		if err := l.makeNext(ctx, view, view.Authority(), now); err != nil {
			return false, err
		}
		l.members.nextFresh = true
		l.advanceRotation()
		l.n.log.Info("the next CA was created; waiting for every member to trust it")
		return true, nil
	case a.Next != nil:
		return l.useNext(ctx, view, a, g)
	case len(a.Trusted) > 1:
		return l.dropOld(ctx, view, a, g)
	case isMisdated(view, a, l.n.Clocks().Wall):
		now, err := l.agreedTime(ctx)
		if err != nil || !isMisdated(view, a, now) {
			return false, err
		}
		return true, l.makeNext(ctx, view, a, now)
	}
	return false, nil
}

// isMisdated reports whether the CA was created while the clocks were so far ahead that joining nodes refuse it.
func isMisdated(view *fsm.View, a *fsm.Authority, now time.Time) bool {
	ca, err := x509.ParseCertificate(a.Current.Cert)
	return err == nil && ca.NotBefore.Sub(now) > trust.NodeLife && ca.NotBefore.UnixMilli() > view.Time()
}

// maxCAAge is how long before the state's time a new CA may be dated. With clocks that are further behind, it
// could have expired once they are corrected.
const maxCAAge = 10 * 365 * 24 * time.Hour

// makeNext creates the next CA, replacing any next CA that never came into use.
func (l *leadership) makeNext(ctx context.Context, view *fsm.View, a *fsm.Authority, now time.Time) error {
	if state := time.UnixMilli(view.Time()); state.Sub(now) > maxCAAge {
		now = state
	}
	made, err := trust.NewAuthority(l.n.clusterID, now)
	if err != nil {
		return err
	}
	next, err := sealCA(l.n.keyring, made)
	if err != nil {
		return err
	}
	set := fsm.Authority{Current: a.Current, API: a.API, NextAPI: a.NextAPI, Next: &next, Trusted: [][]byte{a.Current.Cert, next.Cert}}
	for _, cert := range a.Trusted[1:] {
		if a.Next == nil || !bytes.Equal(cert, a.Next.Cert) {
			set.Trusted = append(set.Trusted, cert)
		}
	}
	_, err = l.n.proposeInternal(ctx, &fsm.SetAuthority{Authority: set}, view.Reads())
	return err
}

// addGossipKey adds a new gossip key. Every node can then decrypt with it, but still encrypts with
// the current key.
func (l *leadership) addGossipKey(ctx context.Context, view *fsm.View, g *fsm.GossipKeys) error {
	key, err := newGossipKey(l.n.keyring)
	if err != nil {
		return err
	}
	set := fsm.GossipKeys{Keys: [][]byte{key, g.Keys[g.Primary]}, Primary: 1}
	_, err = l.n.proposeInternal(ctx, &fsm.SetGossipKeys{GossipKeys: set}, view.Reads())
	return err
}

// useNext makes the next CA the issuing CA, once every member trusts it.
func (l *leadership) useNext(ctx context.Context, view *fsm.View, a *fsm.Authority, g *fsm.GossipKeys) (bool, error) {
	if !l.allTrust(view, a.ModIndex) {
		return false, nil
	}
	l.advanceRotation()
	if len(g.Keys) > 1 && g.Primary != 0 {
		if _, err := l.n.proposeInternal(ctx, &fsm.SetGossipKeys{GossipKeys: fsm.GossipKeys{Keys: g.Keys}}, view.Reads()); err != nil {
			return false, err
		}
		return true, nil
	}
	set := fsm.Authority{Current: *a.Next, API: a.API, NextAPI: a.NextAPI, Trusted: [][]byte{a.Next.Cert}}
	for _, cert := range a.Trusted {
		if !bytes.Equal(cert, a.Next.Cert) {
			set.Trusted = append(set.Trusted, cert)
		}
	}
	if _, err := l.n.proposeInternal(ctx, &fsm.SetAuthority{Authority: set}, view.Reads()); err != nil {
		return false, err
	}
	l.n.log.Info("the new CA now issues certificates; every member will renew its certificate")
	return true, nil
}

// allTrust reports whether every member trusts the CAs in the record at index and has stored them
// for its next start.
func (l *leadership) allTrust(view *fsm.View, index uint64) bool {
	told := map[string]uint64{l.n.id: l.n.trustedCAIndex.Load()}
	for _, m := range l.memberStates() {
		told[m.ID] = m.Last.Authority
	}
	for _, r := range view.Nodes() {
		if told[r.ID] < index {
			return false
		}
	}
	return true
}

// dropOld stops trusting all other CAs once the current CA has issued every member's certificate.
func (l *leadership) dropOld(ctx context.Context, view *fsm.View, a *fsm.Authority, g *fsm.GossipKeys) (bool, error) {
	current, err := trust.CertificateSPKI(a.Current.Cert)
	if err != nil {
		return false, err
	}
	for _, r := range view.Nodes() {
		if r.CertIssuer != current {
			return false, nil
		}
	}
	if len(g.Keys) > 1 {
		set := fsm.GossipKeys{Keys: [][]byte{g.Keys[g.Primary]}}
		_, err := l.n.proposeInternal(ctx, &fsm.SetGossipKeys{GossipKeys: set}, view.Reads())
		return err == nil, err
	}
	set := fsm.Authority{Current: a.Current, API: a.API, NextAPI: a.NextAPI, Trusted: [][]byte{a.Current.Cert}}
	if _, err := l.n.proposeInternal(ctx, &fsm.SetAuthority{Authority: set}, view.Reads()); err != nil {
		return false, err
	}
	l.n.log.Info("the old CA is no longer trusted")
	return true, nil
}
