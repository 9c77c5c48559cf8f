package secretsapi

import (
	"context"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/secretsmanager"
)

var errCrossAccountReplica = invalidRequest("Cross-account replicas are not supported. " +
	"To share a secret with another account, attach a resource policy to it.")

var (
	associateReplicaOp = crossAccountReplicaOp("AssociateCrossAccountReplica",
		func(in *wire.AssociateCrossAccountReplicaRequest) string { return in.SecretId })
	disassociateReplicaOp = crossAccountReplicaOp("DisassociateCrossAccountReplica",
		func(in *wire.DisassociateCrossAccountReplicaRequest) string { return in.SecretId })
)

// crossAccountReplicaOp returns an operation that is authorized and audited, and then refused.
func crossAccountReplicaOp[In any](name string, id func(*In) string) service.Op[In, service.None] {
	return onSecret(name, writeQuota, id, service.Op[In, service.None]{
		Write: func(context.Context, *service.Request, *In) (fsm.Args, *service.None, error) {
			return nil, nil, errCrossAccountReplica
		},
	})
}
