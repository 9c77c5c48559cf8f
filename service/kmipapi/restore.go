package kmipapi

import (
	"slices"

	"github.com/ovh/kmip-go"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

var errForgotten = &awstypes.Error{Code: awstypes.CodeConflict, Message: "The cluster has no record of whether the object was compromised " +
	"after the backup. Look for a Revoke in the audit log, and add --compromised=yes, or --compromised=no with the owner's agreement."}

// PrepareRestore changes an object of a backup to what it must be when it returns. compromised is what
// the caller knows about the time since the backup, or nil.
func PrepareRestore(r *service.Request, kept *fsm.KMIPObject, compromised *bool) (*admin.RestoreValueResponse, error) {
	o := objectAt(r, kept)
	if !o.restorable() {
		return nil, validationError("The value at 'value' is not a KMIP object of a backup.")
	}
	last, ok := r.View.KMIPObject(o.Group, o.ID)
	if ok {
		o.keepRestrictions(objectAt(r, last))
	}
	known := ok && last.ModIndex > r.View.Meta().Restored // a rollback may have erased a compromise
	if !known && compromised == nil && o.state() != kmip.StateCompromised {
		return nil, errForgotten
	}
	if compromised != nil && *compromised {
		o.compromise(kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeKeyCompromise}, nil)
	}
	taken := r.View.TakenKMIPNames(kept)
	o.Metadata.Attributes = slices.DeleteFunc(slices.Clone(o.Metadata.Attributes), func(a fsm.KMIPAttribute) bool {
		return slices.Contains(taken, a.Lookup)
	})
	kept.Metadata = o.saved().Metadata
	return &admin.RestoreValueResponse{State: o.listed().State, TakenNames: taken}, nil
}

// restorable reports whether the other operations can interpret the object.
func (o *object) restorable() bool {
	malformed := func(a fsm.KMIPAttribute) bool { return !decode(storedAttribute(a), new(kmip.Attribute)) }
	return kmip.State(o.Metadata.State) <= kmip.StateCompromised && !slices.ContainsFunc(o.Metadata.Attributes, malformed)
}

// keepRestrictions carries over a compromise and the limits on export from the destroyed object. An
// ordinary revocation is undone, because it precedes every destruction and no client could undo it.
func (o *object) keepRestrictions(last *object) {
	names := []kmip.AttributeName{
		kmip.AttributeNameSensitive, kmip.AttributeNameAlwaysSensitive, kmip.AttributeNameExtractable, kmip.AttributeNameNeverExtractable,
	}
	if last.state() == kmip.StateDestroyedCompromised {
		o.Metadata.State = uint32(kmip.StateCompromised)
		names = append(names, kmip.AttributeNameCompromiseDate, kmip.AttributeNameCompromiseOccurrenceDate, kmip.AttributeNameRevocationReason)
	}
	for _, name := range names {
		o.remove(name, 0)
		if i := last.position(name, 0); i >= 0 {
			o.Metadata.Attributes = append(slices.Clip(o.Metadata.Attributes), last.Metadata.Attributes[i])
		}
	}
	o.Metadata.Served = o.Metadata.Served || last.Metadata.Served
}
