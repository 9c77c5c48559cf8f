package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// RestoreValue applies one step of restoring a secret, parameter or KMIP object. Each step leaves a
// valid resource, and replaces no name, version or label. It is refused with AlreadyExistsException if
// the state has the value, so an interrupted restore can start over.
type RestoreValue struct {
	Kept KeptValue `cbor:"1,keyasint"`
}

func (c RestoreValue) command() (Type, uint8) {
	if c.Kept.SecretVersion.hasAuthor() {
		return TypeRestoreValue, 3
	}
	if k := &c.Kept; k.Policy != "" || k.PolicyID != "" || k.Last {
		return TypeRestoreValue, 2
	}
	return TypeRestoreValue, 1
}

func (c RestoreValue) check() error {
	if k := &c.Kept; k.Parameter != nil && (k.Policy == "") != (k.PolicyID == "") {
		return errors.New("a resource policy without its ID or text")
	}
	return c.Kept.check()
}

var (
	errCurrentFirst = conflictError("The current version must be restored first. Run the restore again.")
	errRestoredMany = limitExceeded(fmt.Sprintf("A restore adds no versions beyond a total of %d.", maxRestoredVersions))
	errNotLost      = &awstypes.Error{Code: awstypes.CodeAlreadyExists, Message: "The cluster already has this value."}
)

func restoreValue(t *txn, c *RestoreValue) (*awstypes.Error, error) {
	k := &c.Kept
	arn, _ := awstypes.ParseARN(k.ARN())
	if regions := t.state.config().Regions; !regions.Has(arn.Region) {
		return conflictError("The Region " + arn.Region + " is not served."), nil
	}
	refusal := t.checkAccount(arn.Account)
	if refusal == nil {
		_, refusal = newView(&t.state.root).CheckKeptValue(k)
	}
	switch {
	case refusal != nil:
	case k.Secret != nil:
		refusal = t.restoreSecret(k)
	case k.Parameter != nil:
		refusal = t.restoreParameter(k)
	default:
		refusal = t.restoreKMIPObject(*k.KMIPObject)
	}
	if refusal != nil {
		return refusal, nil
	}
	t.traceRestore(RestoreHash(k.ARN(), ""), RestoreHash(k.ARN(), k.versionName()))
	if k.Last {
		t.endAgreement(arn.Account, k.ARN())
	}
	return t.checkStoredBytes(), nil
}

// CheckKeptValue returns why a step does not fit the live resource, if it does not. existing is set if
// there is one, unless an earlier step of the same unfinished restore has created it.
func (v *View) CheckKeptValue(k *KeptValue) (existing bool, refusal *awstypes.Error) {
	switch {
	case k.Secret != nil:
		if live, ok := v.Secret(k.Secret.Account, k.Secret.Region, k.Secret.Name); ok {
			return !bytes.Equal(live.Restoring, k.fingerprint()), v.fitsSecret(k, live)
		}
	case k.Parameter != nil:
		if live, ok := v.Parameter(k.Parameter.ParameterID); ok {
			return !bytes.Equal(live.Restoring, k.fingerprint()), v.fitsParameter(k, live)
		}
	default:
		if live, ok := v.KMIPObject(k.KMIPObject.Group, k.KMIPObject.ID); ok && !live.Destroyed() {
			return true, errNotLost
		}
	}
	if !k.isCurrent() {
		return false, errCurrentFirst
	}
	return false, nil
}

// restoreKMIPObject replaces what is left of a destroyed object, which is among the command's
// preconditions. It conflicts if a name was taken after the leader looked.
func (t *txn) restoreKMIPObject(o KMIPObject) *awstypes.Error {
	g := o.Group
	t.conflict = len(newView(&t.state.root).TakenKMIPNames(&o)) > 0
	if t.conflict {
		return nil
	}
	if destroyed := t.state.get(tableKMIPDestroyed, g.Account, g.Region, g.Name, o.ID); destroyed != nil {
		t.drop(tableKMIPDestroyed, destroyed)
	}
	o.Seq = t.index
	t.put(tableKMIPObjects, &o)
	return t.checkKMIPCount(g.Account, 1)
}

// TakenKMIPNames returns the names of a lost object that other objects have now, except for the other
// half of its key pair.
func (v *View) TakenKMIPNames(o *KMIPObject) (names []string) {
	for _, a := range o.Metadata.Attributes {
		if a.Lookup == "" || a.Shared {
			continue
		}
		for _, holder := range v.root.kmipObjectsNamed(o.Group, a.Lookup) {
			if paired := holder.Created == o.Created && holder.Type != o.Type; !paired {
				names = append(names, a.Lookup)
			}
		}
	}
	return slices.Compact(names)
}

// needsValueRestores reports whether a record has fields that RestoreValue sets.
func needsValueRestores(rec record) bool {
	switch r := rec.(type) {
	case *Secret:
		return r.Restoring != nil
	case *SecretVersion:
		return r.Restored != 0
	case *Parameter:
		return r.Restoring != nil || r.Earlier != nil || r.EarlierUntil != 0
	}
	return false
}
