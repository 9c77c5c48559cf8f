package adminapi

import (
	"context"
	"encoding/binary"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func revokeSessionsOp() *service.Operation {
	return service.Op[wire.RevokeSessionsRequest, wire.RevokeSessionsResponse]{
		Operator: "kmsd:RevokeSessions", Since: fsm.VersionKeyRecovery,
		Write: func(context.Context, *service.Request, *wire.RevokeSessionsRequest) (fsm.Args, *wire.RevokeSessionsResponse, error) {
			return fsm.RevokeSessions{Offset: binary.BigEndian.Uint64(crypto.Random(8))}, &wire.RevokeSessionsResponse{}, nil
		},
		Repeat: emptyResponse[wire.RevokeSessionsResponse],
	}.Serve(wire.RevokeSessions)
}
