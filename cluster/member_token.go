package cluster

import (
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/cluster/trust"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// NewJoinToken creates a token with which nodes can join the cluster, pinned to the CA in v. It
// returns the token's text, which is a secret that gives access to every key in the cluster, and
// the command that makes the token valid, which does not contain the secret. spec supplies the
// expiration, the number of uses, the networks and the creator.
//
// It works only on the leader, and returns awstypes.ErrNotLeader elsewhere. During a CA rotation it
// returns awstypes.ErrUnavailable, because the token would pin a CA that members do not present yet or
// will soon stop presenting. Forward retries after both errors.
func (n *Node) NewJoinToken(v *fsm.View, spec fsm.JoinToken) (text string, create fsm.TokenCreate, err error) {
	l := n.lead.Load()
	a := v.Authority()
	switch {
	case l == nil:
		return "", fsm.TokenCreate{}, awstypes.ErrNotLeader
	case a == nil:
		return "", fsm.TokenCreate{}, errNoCA
	case l.caRotation.isRotating(a):
		return "", fsm.TokenCreate{}, fmt.Errorf("%w: the cluster is rotating its CA", awstypes.ErrUnavailable)
	}
	pin, err := trust.CertificateSPKI(a.Current.Cert)
	if err != nil {
		return "", fsm.TokenCreate{}, errors.New("the cluster's CA certificate cannot be read")
	}
	t := trust.NewToken(pin)
	if v.Rehearsal() {
		t.ID = rehearsalTokenPrefix + t.ID[len(rehearsalTokenPrefix):]
	}
	spec.ID, spec.PublicKey = t.ID, t.PublicKey()
	return t.Text(), fsm.TokenCreate{Token: spec}, nil
}
