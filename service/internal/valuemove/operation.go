// Package valuemove has what the admin API's operations MoveSecrets, MoveParameters and MoveKMIPObjects
// share. Each call moves one page of an account's stored values to other key material, in one command.
//
// Trust: the caller chooses the keys and the position, but reaches only the values of their own account.
// Each service authorizes the change of a resource and calls KMS with the caller's permissions, so
// operators have no special rights here. Responses name resources, and never contain a value.
package valuemove

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// A Walk visits a service's values in order, from Page.Start until the page is full.
type Walk func(context.Context, *Page)

// Operation returns the descriptor that moves the values of the service via. The caller also needs listActions,
// because responses and markers name resources.
func Operation(declared admin.Op[admin.MoveValuesRequest, admin.MoveValuesResponse], via string, walk Walk, listActions ...string) *service.Operation {
	return service.Op[admin.MoveValuesRequest, admin.MoveValuesResponse]{
		Identity: admin.ServiceName + ":" + declared.Name, Via: via, Since: fsm.VersionKeyRecovery,
		Params: func(in *admin.MoveValuesRequest, p *audit.Params) {
			p.String("from", in.From)
			p.OptString("to", in.To)
		},
		Also:  func(*admin.MoveValuesRequest) []string { return listActions },
		Write: walk.write, Repeat: repeat,
	}.Serve(declared)
}

func queryOf(r *service.Request, in *admin.MoveValuesRequest) pagetoken.Query {
	return pagetoken.For(r.Operation, r.Principal.Account, r.Region, in.From, in.To)
}

func (walk Walk) write(ctx context.Context, r *service.Request, in *admin.MoveValuesRequest) (fsm.Args, *admin.MoveValuesResponse, error) {
	p, err := newPage(r, in)
	if err != nil {
		return nil, nil, err
	}
	walk(ctx, p)
	out := &admin.MoveValuesResponse{Moved: p.Command.Len(), Left: p.left}
	if p.err != nil && out.Moved+len(out.Left) == 0 {
		return nil, nil, p.err
	}
	if p.Full() {
		out.NextMarker = *queryOf(r, in).Token(p.position)
	}
	r.Record.ResponseElements.Int("moved", int64(out.Moved))
	r.Record.ResponseElements.Int("left", int64(len(out.Left)))
	return p.Command, out, nil
}

func newPage(r *service.Request, in *admin.MoveValuesRequest) (*Page, error) {
	p := &Page{
		Request: r, Command: fsm.MoveValues{Account: r.Principal.Account, Region: r.Region},
		ToID: *cmp.Or(in.To, &in.From), resolved: map[string]string{}, deadline: time.Now().Add(pageTime),
	}
	var ok bool
	if p.position, ok = queryOf(r, in).Position(in.Marker); !ok {
		return nil, &awstypes.Error{Code: awstypes.CodeInvalidMarker, Message: "The marker is damaged, or belongs to another move."}
	}
	for _, id := range []string{in.From, p.ToID} {
		if !awstypes.ValidRegion(r.Region) || p.Resolve(id) == "" {
			return nil, &awstypes.Error{Code: awstypes.CodeNotFound,
				Message: "The key '" + id + "' does not exist in " + r.Region + ". Name another account's key by its key ARN."}
		}
	}
	p.From, p.To = p.Resolve(in.From), p.Resolve(p.ToID)
	if in.To != nil && p.From == p.To { // success would tell the caller that the key can be deleted
		return nil, &awstypes.Error{Code: awstypes.CodeValidation,
			Message: "The source and the target are both " + p.To + ". To move the values to its current material, name no target."}
	}
	if key, ok := r.View.Key(r.Region, p.To[strings.LastIndexByte(p.To, '/')+1:]); ok {
		p.Target = key
	}
	return p, nil
}

// repeat makes the caller start the page again, because the first attempt's end is not known. The values
// that it moved are not moved twice.
func repeat(r *service.Request, once *fsm.IdempotencyRecord) (*admin.MoveValuesResponse, error) {
	var in admin.MoveValuesRequest
	if err := admin.Decode(r.Body, &in); err != nil {
		return nil, err
	}
	moved, err := strconv.Atoi(once.IDs[0])
	return &admin.MoveValuesResponse{Moved: moved, NextMarker: *cmp.Or(in.Marker, queryOf(r, &in).Token(""))}, err
}
