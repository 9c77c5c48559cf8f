package keycmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// An event is a key's last use or rotation. It has no date if it never happened.
type event struct {
	Date      kmsclient.Time `json:"date,omitzero"`
	Operation string         `json:"operation,omitempty"`
	gap
}

func (e event) String() string {
	switch {
	case e.Date.IsZero():
		return "never"
	case e.Operation != "":
		return fmt.Sprintf("%s (%s)", e.Date, e.Operation)
	}
	return e.Date.String()
}

func (d *details) findLastUse(ctx context.Context) {
	var out struct {
		KeyLastUsage struct {
			Operation string
			Timestamp kmsclient.Time
		}
	}
	d.LastUse.failed(d.call(ctx, "GetKeyLastUsage", nil, &out))
	d.LastUse.Date = out.KeyLastUsage.Timestamp
	d.LastUse.Operation = out.KeyLastUsage.Operation
}

type rotation struct {
	Days int            `json:"rotationPeriodInDays,omitempty"`
	Next kmsclient.Time `json:"nextRotationDate,omitzero"`
}

func (r *rotation) String() string {
	if r == nil || r.Days == 0 {
		return "off"
	}
	return fmt.Sprintf("every %d days, next at %s", r.Days, r.Next)
}

func (k *key) canRotate() bool {
	return k.Spec == awstypes.SymmetricDefault && !awstypes.Origin(k.Origin).InCustomStore()
}

func (d *details) findRotations(ctx context.Context) {
	if !d.canRotate() {
		d.Rotation = new(rotation)
		d.Retired = emptyList[generation]()
		return
	}
	d.rotationGap.failed(d.call(ctx, "GetKeyRotationStatus", nil, &d.Rotation))
	all, err := d.materials(ctx)
	d.LastRotation.failed(err)
	d.Retired.failed(err)
	d.Retired.Items = retiredAmong(all)
	for _, m := range all {
		if !m.rotated.IsZero() {
			d.LastRotation.Date = m.rotated
		}
	}
}
