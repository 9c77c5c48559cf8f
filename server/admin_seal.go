package server

import (
	"context"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server/config"
	"github.com/kmsd/kmsd/server/doctor"
	"github.com/kmsd/kmsd/wire/admin"
)

// stalledRotationAge is how long members may take to seal a new root key before the status warns.
const stalledRotationAge = 5 * time.Minute

// addRootKeyStatus adds the ID of the current root key and, during a rotation, the nodes that the
// rotation is waiting for.
func (n adminNode) addRootKeyStatus(out *admin.GetStatusResponse) {
	view := n.cluster.State().View()
	if view.Meta() == nil {
		return
	}
	out.RootKeyID = n.cluster.Keyring().RootID()
	r, missing := view.RootRotation()
	if r == nil {
		return
	}
	out.RootKeyRotation = &admin.RootKeyRotation{
		Since:    time.UnixMilli(r.Since).UTC(),
		Step:     admin.RootSealing,
		WaitsFor: append([]string{}, missing...),
	}
	if r.InUse {
		out.RootKeyRotation.Step = admin.RootClearing
	} else if len(missing) > 0 && n.cfg.now().Sub(out.RootKeyRotation.Since) > stalledRotationAge {
		warn(out, doctor.WarnRootRotation.New("the root key rotation has stalled, and no backup has the new key yet: restart or remove "+strings.Join(missing, ", ")))
	}
}

// ChangeSeal implements adminapi.Node.
func (n adminNode) ChangeSeal(ctx context.Context, names []string) (nodeID string, shares []string, err error) {
	settings, _ := n.cfg.currentSettings() // a damaged file must not prevent the change
	to, err := settings.NewSeals(ctx, names, func(context.Context, []byte) (*fsm.View, error) { return n.cluster.State().View(), nil })
	if err == nil {
		err = n.cluster.ChangeSeal(ctx, to)
	}
	if err != nil {
		return "", nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "The node's seal was not changed: " + err.Error() + "."}
	}
	n.cfg.Log.Info("the root key was resealed: put the new seal in the node's configuration", "kind", to.Kind())
	return n.cluster.ID(), config.TakeShares(to), nil
}
