package kmipapi

import (
	"context"
	"strconv"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
)

// hasLifecycle reports whether the object is a cryptographic one, which has a State (§3.22).
func (o *object) hasLifecycle() bool { return kmip.ObjectType(o.Type) != kmip.ObjectTypeOpaqueObject }

// state returns the state now. Dates take effect without a write.
func (o *object) state() kmip.State {
	state := kmip.State(o.Metadata.State)
	if state == kmip.StatePreActive && o.hasLifecycle() && o.reached(kmip.AttributeNameActivationDate) {
		state = kmip.StateActive
	}
	if state == kmip.StateActive && o.reached(kmip.AttributeNameDeactivationDate) {
		state = kmip.StateDeactivated
	}
	return state
}

// reached reports whether the object has a date that is not in the future.
func (o *object) reached(name kmip.AttributeName) bool {
	date := o.stored(name)
	return date != nil && date.number() <= o.now/1000
}

// enter changes the state, and sets the attribute that dates the change.
func (o *object) enter(state kmip.State, date kmip.AttributeName) {
	o.Metadata.State = uint32(state)
	o.put(date, 0, time.UnixMilli(o.now))
}

func (o *object) wrongState(consequence string) error {
	return denied("The object is in the state " + ttlv.EnumStr(o.state()) + ". " + consequence)
}

var errNoLifecycle = illegal("An Opaque Object has no state.")

func activate(_ context.Context, r *service.Request, _ *request[payloads.ActivateRequestPayload]) (fsm.Args, *response, error) {
	o := objectOf(r)
	switch {
	case !o.hasLifecycle():
		return nil, nil, errNoLifecycle
	case o.state() != kmip.StatePreActive:
		return nil, nil, o.wrongState("It cannot be activated.")
	}
	o.enter(kmip.StateActive, kmip.AttributeNameActivationDate)
	return o.savedUnmetered(), respondWithID(o.ID), nil
}

func revoke(_ context.Context, r *service.Request, in *request[payloads.RevokeRequestPayload]) (fsm.Args, *response, error) {
	o, reason := objectOf(r), in.payload.RevocationReason
	var err error
	switch code := reason.RevocationReasonCode; {
	case code == 0 || code > kmip.RevocationReasonCodePrivilegeWithdrawn || len(reason.RevocationMessage) > maxTextSize:
		err = invalidField("The Revocation Reason needs a known code, and at most " + strconv.Itoa(maxTextSize) + " bytes of message.")
	case code == kmip.RevocationReasonCodeKeyCompromise || code == kmip.RevocationReasonCodeCACompromise:
		o.compromise(reason, in.payload.CompromiseOccurrenceDate)
	default:
		err = o.deactivate(reason)
	}
	if err != nil {
		return nil, nil, err
	}
	return o.savedUnmetered(), respondWithID(o.ID), nil
}

// compromise keeps the dates and the reason of an earlier compromise.
func (o *object) compromise(reason kmip.RevocationReason, occurred *time.Time) {
	switch o.state() {
	case kmip.StateCompromised, kmip.StateDestroyedCompromised:
		return
	case kmip.StateDestroyed:
		o.enter(kmip.StateDestroyedCompromised, kmip.AttributeNameCompromiseDate)
	default:
		o.enter(kmip.StateCompromised, kmip.AttributeNameCompromiseDate)
	}
	if occurred == nil {
		occurred = new(time.UnixMilli(o.Created)) // §3.29
	}
	o.put(kmip.AttributeNameCompromiseOccurrenceDate, 0, *occurred)
	o.put(kmip.AttributeNameRevocationReason, 0, reason)
}

// deactivate leaves an object unchanged that is already revoked, so that a client can start over
// after a failure between Revoke and Destroy. An Opaque Object needs no activation first (§4.20).
func (o *object) deactivate(reason kmip.RevocationReason) error {
	state := o.state()
	if state == kmip.StatePreActive && !o.hasLifecycle() {
		state = kmip.StateActive
	}
	switch state {
	case kmip.StateActive:
		o.enter(kmip.StateDeactivated, kmip.AttributeNameDeactivationDate)
		o.put(kmip.AttributeNameRevocationReason, 0, reason)
	case kmip.StateDeactivated, kmip.StateCompromised:
	default:
		return o.wrongState("It can only be revoked as compromised.")
	}
	return nil
}

func destroy(_ context.Context, r *service.Request, _ *request[payloads.DestroyRequestPayload]) (fsm.Args, *response, error) {
	o, err := liveObjectOf(r)
	if err != nil {
		return nil, nil, err
	}
	switch o.state() {
	case kmip.StateActive:
		return nil, nil, o.wrongState("Revoke it first.")
	case kmip.StateCompromised:
		o.enter(kmip.StateDestroyedCompromised, kmip.AttributeNameDestroyDate)
	default:
		o.enter(kmip.StateDestroyed, kmip.AttributeNameDestroyDate)
	}
	return fsm.DestroyKMIPObject{Group: o.Group, ID: o.ID, Metadata: o.saved().Metadata}, respondWithID(o.ID), nil
}
