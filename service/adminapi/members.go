package adminapi

import (
	"cmp"
	"context"
	"encoding/pem"
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/admin"
)

func (a *api) getStatus(ctx context.Context, _ *service.Request, _ *wire.GetStatusRequest) (*wire.GetStatusResponse, error) {
	return a.node.Status(ctx)
}

func (a *api) listMembers(ctx context.Context, _ *service.Request, _ *wire.ListMembersRequest) (*wire.ListMembersResponse, error) {
	out, err := a.node.Members(ctx)
	if err != nil {
		return nil, err
	}
	out.Members = slices.SortedFunc(slices.Values(out.Members), func(x, y wire.Member) int { return cmp.Compare(x.MemberID, y.MemberID) })
	if out.Members == nil {
		out.Members = []wire.Member{} // [] and not null
	}
	return out, nil
}

// leaveCluster makes this node leave. If the caller names a member, only that one may
// leave.
func (a *api) leaveCluster(ctx context.Context, _ *service.Request, in *wire.LeaveClusterRequest) (*wire.LeaveClusterResponse, error) {
	if in.MemberID != nil {
		status, err := a.node.Status(ctx)
		if err != nil {
			return nil, err
		}
		if status.NodeID != *in.MemberID {
			return nil, invalid("The call reached the node " + status.NodeID + ", not " + *in.MemberID + ".")
		}
	}
	if err := a.node.Leave(ctx, given(in.Force)); err != nil {
		return nil, err
	}
	return &wire.LeaveClusterResponse{}, nil
}

func (a *api) removeMember(ctx context.Context, r *service.Request, in *wire.RemoveMemberRequest) (*wire.RemoveMemberResponse, error) {
	if r.View == nil { // the audit record would belong to no account
		return nil, awstypes.ErrUnavailable
	}
	if err := a.node.RemovePeer(ctx, in.MemberID, given(in.Force)); err != nil {
		return nil, err
	}
	return &wire.RemoveMemberResponse{}, nil
}

func given(b *bool) bool { return b != nil && *b }

// getAuthority returns the certificate of the CA that issues API certificates.
func getAuthority(_ context.Context, r *service.Request, _ *wire.GetAuthorityRequest) (*wire.GetAuthorityResponse, error) {
	if r.View == nil {
		return nil, awstypes.ErrUnavailable
	}
	authority := r.View.Authority()
	if authority == nil {
		return nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "This cluster has no certificate authority."}
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.API.Cert})
	if authority.NextAPI != nil {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.NextAPI.Cert})...)
	}
	return &wire.GetAuthorityResponse{Certificate: string(text)}, nil
}

// rotateAuthority creates the next CA for API certificates or, with Finish, activates it.
func (a *api) rotateAuthority(_ context.Context, r *service.Request, in *wire.RotateAuthorityRequest) (fsm.Args, *wire.RotateAuthorityResponse, error) {
	had := r.View.Authority()
	switch {
	case had == nil:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeNotFound, Message: "This cluster has no certificate authority."}
	case given(in.Finish) && had.NextAPI == nil:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "There is no next API CA: create one first."}
	case !given(in.Finish) && had.NextAPI != nil:
		return nil, nil, &awstypes.Error{Code: awstypes.CodeConflict, Message: "A next API CA already exists. Finish the rotation to activate it."}
	}
	next := *had
	next.ModIndex = 0
	if given(in.Finish) {
		next.API, next.NextAPI = *had.NextAPI, nil
	} else {
		made, err := a.node.NewAPIAuthority()
		if err != nil {
			return nil, nil, err
		}
		next.NextAPI = &made
	}
	return fsm.SetAuthority{Authority: next}, &wire.RotateAuthorityResponse{}, nil
}

func invalid(message string) *awstypes.Error {
	return &awstypes.Error{Code: awstypes.CodeValidation, Message: message}
}
