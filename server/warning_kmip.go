package server

import (
	"fmt"
	"iter"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/doctor"
)

// maxKMIPWarnings limits the clients that kmsd status names.
const maxKMIPWarnings = 5

// activeKMIPClients yields the clients that have a role and an open account, in the order in which
// they expire. The others cannot be renewed.
func activeKMIPClients(state *fsm.Snapshot) iter.Seq[*fsm.KMIPClient] {
	return func(yield func(*fsm.KMIPClient) bool) {
		for c := range state.KMIPClientsByExpiry() {
			view := state.View() // a shared one would collect every read
			_, hasRole := view.Identity(c.RoleID)
			account, ok := view.Account(c.Account)
			if hasRole && ok && account.Status == fsm.StatusActive && !yield(c) {
				return
			}
		}
	}
}

// kmipWarnings reports the certificates of clients that expire soon.
func (n *Server) kmipWarnings() (out []warning) {
	now := n.cfg.now()
	soon := now.Add(doctor.KMIPNotice)
	for c := range activeKMIPClients(n.cluster.State()) {
		if c.FirstExpiry() > soon.UnixMilli() {
			break
		}
		if len(out) == maxKMIPWarnings {
			out = append(out, doctor.WarnKMIPClient.New("the certificates of more KMIP clients expire within 30 days: kmsd kmip client list shows an account's"))
			break
		}
		out = append(out, kmipClientWarning(c, now))
	}
	return out
}

// kmipClientWarning also covers an old key pair that has a successor, because the client may still use
// the old one.
func kmipClientWarning(c *fsm.KMIPClient, now time.Time) warning {
	expiry := doctor.DescribeExpiry(time.UnixMilli(c.FirstExpiry()), now)
	if old := c.Certificates[0]; len(c.Certificates) > 1 && old.Expires == c.FirstExpiry() {
		return doctor.WarnKMIPOldKey.New(fmt.Sprintf("the old certificate of the KMIP client %s %s: install the new one, then revoke the fingerprint %x",
			c.ARN(), expiry, old.Fingerprint()))
	}
	return doctor.WarnKMIPClient.New("the certificate of the KMIP client " + c.ARN() + " " + expiry + ": the client gets no keys without a valid one")
}

func (n *Server) registerKMIPExpiryMetric(registry prometheus.Registerer) {
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "kmsd_kmip_client_certificate_expiry_timestamp_seconds",
		Help: "Unix time at which the first certificate of any KMIP client expires, or 0 if there are no clients.",
	}, func() float64 {
		for c := range activeKMIPClients(n.cluster.State()) {
			return float64(c.FirstExpiry()) / 1000
		}
		return 0
	}))
}
