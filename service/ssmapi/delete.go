package ssmapi

import (
	"context"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

func deleteParameter(_ context.Context, r *service.Request, _ *wire.DeleteParameterRequest) (fsm.Args, *wire.DeleteParameterResult, error) {
	return fsm.DeleteParameters{IDs: []fsm.ParameterID{parameterOf(r).ParameterID}}, new(wire.DeleteParameterResult), nil
}

func deleteParameters(_ context.Context, r *service.Request, in *wire.DeleteParametersRequest) (fsm.Args, *wire.DeleteParametersResult, error) {
	if _, err := authorizeAll(r, optionalParameter, in.Names); err != nil {
		return nil, nil, err
	}
	ids := idsToDelete(r, in.Names)
	return fsm.DeleteParameters{IDs: ids}, deletionResult(r, in.Names, ids, func(at int) bool {
		_, exists := r.View.Parameter(ids[at])
		return exists
	}), nil
}

func repeatDeletions(r *service.Request, once *fsm.IdempotencyRecord) (*wire.DeleteParametersResult, error) {
	var in wire.DeleteParametersRequest
	if err := in.Decode(r.Body); err != nil {
		return nil, err
	}
	return deletionResult(r, in.Names, idsToDelete(r, in.Names), func(at int) bool { return hasPosition(once, at) }), nil
}

// hasPosition reports whether an idempotency record lists a position in its command.
func hasPosition(once *fsm.IdempotencyRecord, at int) bool {
	return slices.Contains(once.IDs, strconv.Itoa(at))
}

// idsToDelete returns the distinct parameters of the well-formed names.
func idsToDelete(r *service.Request, names []string) (ids []fsm.ParameterID) {
	for _, text := range names {
		if n := splitName(text); n.checkPlain() == nil && !slices.Contains(ids, n.id(r)) {
			ids = append(ids, n.id(r))
		}
	}
	return ids
}

// deletionResult sorts the names by whether they were deleted. deleted takes a position in ids.
func deletionResult(r *service.Request, names []string, ids []fsm.ParameterID, deleted func(int) bool) *wire.DeleteParametersResult {
	out := &wire.DeleteParametersResult{DeletedParameters: []string{}, InvalidParameters: []string{}}
	for _, text := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if n := splitName(text); n.checkPlain() == nil && deleted(slices.Index(ids, n.id(r))) {
			out.DeletedParameters = append(out.DeletedParameters, text)
		} else {
			out.InvalidParameters = append(out.InvalidParameters, text)
		}
	}
	r.Record.ResponseElements.Strings("deletedParameters", out.DeletedParameters)
	r.Record.ResponseElements.Strings("invalidParameters", out.InvalidParameters)
	return out
}
