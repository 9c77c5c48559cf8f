package keycmd

import (
	"context"
	"fmt"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
	"github.com/kmsd/kmsd/kms"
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
	return k.Spec == kms.SymmetricDefault && !kms.Origin(k.Origin).InCustomStore()
}

func (d *details) findRotations(ctx context.Context) {
	if !d.canRotate() {
		d.Rotation = new(rotation)
		return
	}
	d.rotationGap.failed(d.call(ctx, "GetKeyRotationStatus", nil, &d.Rotation))
	type rotations struct {
		Rotations []struct{ RotationDate kmsclient.Time }
	}
	for page, err := range kmsclient.Pages[rotations](ctx, d.client, "kms:ListKeyRotations", input{"KeyId": d.ARN}) {
		d.LastRotation.failed(err)
		for _, r := range page.Rotations { // oldest first
			d.LastRotation.Date = r.RotationDate
		}
	}
}
