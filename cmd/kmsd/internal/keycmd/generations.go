package keycmd

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// A generation is one of the materials of a key that can rotate.
type generation struct {
	ID      string         `json:"keyMaterialId"`
	Retired kmsclient.Time `json:"retirementDate"`

	state string
	// rotated is when it became the current material, and replaced when the next one did. Either may be zero.
	rotated, replaced kmsclient.Time
}

func (m generation) isCurrent() bool { return m.state == "CURRENT" }
func (m generation) isEarlier() bool { return m.state == "NON_CURRENT" }
func (m generation) isRetired() bool { return !m.Retired.IsZero() }

func (m generation) String() string {
	switch {
	case m.isRetired():
		return m.ID + " (retired at " + m.Retired.String() + ")"
	case !m.replaced.IsZero():
		return m.ID + " (encrypted until " + m.replaced.String() + ")"
	}
	return m.ID
}

// materials returns all of the key's materials, the oldest first.
func (k *key) materials(ctx context.Context) (all []generation, err error) {
	type rotations struct {
		Rotations []struct {
			KeyMaterialId, KeyMaterialState  string
			RotationDate, KmsdRetirementDate kmsclient.Time
		}
	}
	in := input{"KeyId": k.ARN, "IncludeKeyMaterial": "ALL_KEY_MATERIAL"}
	for page, err := range kmsclient.Pages[rotations](ctx, k.client, "kms:ListKeyRotations", in) {
		if err != nil {
			return nil, err
		}
		for _, r := range page.Rotations {
			if len(all) > 0 {
				all[len(all)-1].replaced = r.RotationDate
			}
			all = append(all, generation{ID: r.KeyMaterialId, Retired: r.KmsdRetirementDate, state: r.KeyMaterialState, rotated: r.RotationDate})
		}
	}
	return all, nil
}

func retiredAmong(all []generation) []generation {
	return slices.DeleteFunc(append([]generation{}, all...), func(m generation) bool { return !m.isRetired() })
}
