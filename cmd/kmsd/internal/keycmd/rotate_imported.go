package keycmd

import (
	"context"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// maxRotations is AWS's limit of on-demand rotations for one key.
const maxRotations = 25

// A keyMaterial is an entry of ListKeyRotations.
type keyMaterial struct {
	ID      string `json:"KeyMaterialId"`
	State   string `json:"KeyMaterialState"`
	ValidTo kmsclient.Time
}

func (m keyMaterial) isPending() bool { return strings.HasPrefix(m.State, "PENDING") }

// rotateImported makes the file's material the key's current one. It can be repeated after any step.
func (c *rotateCmd) rotateImported(ctx context.Context, std *cli.Streams, k *key) error {
	if err := c.checkTakesMaterial(k); err != nil {
		return err
	}
	data, err := std.ReadFile(ctx, *c.Material, maxKeyFile)
	if err != nil {
		return err
	}
	defer clear(data)
	material, err := aesKey(data)
	if err != nil {
		return cli.Usagef("%s is not an AES-256 key: that has 32 binary bytes, 64 hexadecimal digits, or 44 characters in base64", *c.Material)
	}
	defer clear(material)
	var out struct{ Rotations []keyMaterial } // one page holds more than maxRotations
	if err := k.call(ctx, "ListKeyRotations", input{"IncludeKeyMaterial": "ALL_KEY_MATERIAL"}, &out); err != nil {
		return err
	}
	result, err := k.rotateTo(ctx, material, out.Rotations)
	if err != nil {
		return err
	}
	for _, m := range out.Rotations {
		if !m.ValidTo.IsZero() {
			_ = safetext.Fprintf(std.Err, "kmsd: warning: the material %s still expires at %s, which stops the whole key\n", m.ID, m.ValidTo)
		}
	}
	return c.Report(std, k.metadata, "%s %s. Keep the earlier material too: the key works only while it has all its materials.", c.Key, result)
}

func (c *rotateCmd) checkTakesMaterial(k *key) error {
	switch {
	case !k.isImported():
		return refusef("%q is not an imported key, so it takes no --material\n%s", c.Key, replacementAdvice)
	case k.State != "Enabled": // an import would enable a disabled key
		return refusef("%q is in the state %s, and only an enabled key can be rotated", c.Key, k.State)
	case len(k.replicas()) > 0:
		return refusef("%q has replicas, and each needs the material: call ImportKeyMaterial in every Region, then run kmsd key rotate on the primary", c.Key)
	}
	return nil
}

// rotateTo imports the material and rotates to it, and returns the result as words that follow the key's name. It checks
// the existing materials first, because a repeated import fails, and a rotation activates whatever is pending.
func (k *key) rotateTo(ctx context.Context, material []byte, existing []keyMaterial) (string, error) {
	id := kmscrypto.MaterialID(k.ID, material)
	var same, pending keyMaterial
	rotations := 0
	for _, m := range existing {
		if m.ID == id {
			same = m
		}
		if m.isPending() {
			pending = m
		}
		if m.State == "NON_CURRENT" {
			rotations++
		}
	}
	switch {
	case same.State == "CURRENT":
		return "already uses this material", nil
	case same.State == "NON_CURRENT":
		return "", refusef("the key has used this material before, and cannot return to it: generate new material")
	case rotations >= maxRotations:
		return "", refusef("the key has reached the limit of %d rotations\n%s", maxRotations, replacementAdvice)
	case pending.ID == id: // an earlier command has imported it
	case pending.ID != "":
		return "", refusef("other material, with the ID %s, is waiting for a rotation\nIf you trust it, rotate to it first: kmsd key rotate %s", pending.ID, k.ARN)
	default:
		if err := k.importMaterial(ctx, material, input{"ImportType": "NEW_KEY_MATERIAL"}); err != nil {
			return "", err
		}
	}
	if err := k.call(ctx, "RotateKeyOnDemand", nil, nil); err != nil {
		return "", partlyDone("imported the material", err)
	}
	return "has new key material", nil
}
