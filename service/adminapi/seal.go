package adminapi

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

// sealOps returns the operations on the keys that unseal nodes and decrypt backups. No response
// contains a key, but ChangeSeal can return the shares of a new seal.
func (a *api) sealOps() []*service.Operation {
	return []*service.Operation{
		service.Op[wire.RotateRootKeyRequest, wire.RotateRootKeyResponse]{
			Operator: "kmsd:RotateRootKey",
			Write: func(context.Context, *service.Request, *wire.RotateRootKeyRequest) (fsm.Args, *wire.RotateRootKeyResponse, error) {
				return fsm.RotateRoot{}, &wire.RotateRootKeyResponse{}, nil
			},
			Repeat: emptyResponse[wire.RotateRootKeyResponse],
		}.Serve(wire.RotateRootKey),
		service.Op[wire.ChangeSealRequest, wire.ChangeSealResponse]{
			Operator: "kmsd:ChangeSeal",
			Act:      a.changeSeal,
		}.Serve(wire.ChangeSeal),
		service.Op[wire.SetRecoveryRecipientRequest, wire.SetRecoveryRecipientResponse]{
			Operator: "kmsd:SetRecoveryRecipient", Custody: "replaces the recovery identity",
			Params: func(in *wire.SetRecoveryRecipientRequest, p *audit.Params) {
				p.String("recipient", safetext.Redact(in.Recipient))
			},
			Write:  a.setRecoveryRecipient,
			Repeat: emptyResponse[wire.SetRecoveryRecipientResponse],
		}.Serve(wire.SetRecoveryRecipient),
	}
}

// changeSeal accepts calls only through the admin socket, whatever the caller's permissions. Seals
// refer to files on the machine, and anyone who can change them can decrypt its disk.
func (a *api) changeSeal(ctx context.Context, r *service.Request, in *wire.ChangeSealRequest) (*wire.ChangeSealResponse, error) {
	if r.Principal.Type != awstypes.PrincipalLocalOperator {
		return nil, &awstypes.Error{Code: awstypes.CodeAccessDenied, Message: "A node's seal can be changed only through its admin socket, without credentials."}
	}
	id, shares, err := a.node.ChangeSeal(ctx, in.Seals)
	return &wire.ChangeSealResponse{NodeID: id, SealShares: shares}, err
}

func (a *api) setRecoveryRecipient(
	_ context.Context, r *service.Request, in *wire.SetRecoveryRecipientRequest,
) (fsm.Args, *wire.SetRecoveryRecipientResponse, error) {
	meta := r.View.Meta()
	others := slices.DeleteFunc(slices.Clone(meta.Recipients), func(r string) bool { return r == meta.RecoveryRecipient })
	recipients := append([]string{in.Recipient}, others...)
	if err := a.checkRecipients(recipients); err != nil {
		return nil, nil, invalid("The value at 'recipient' must be an age public key that can be used together with the other recipients to encrypt one file." +
			mixedKinds(recipients))
	}
	return fsm.SetRecovery{Recipient: in.Recipient}, &wire.SetRecoveryRecipientResponse{}, nil
}
