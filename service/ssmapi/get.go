package ssmapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	base "github.com/kmsd/kmsd/wire"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// An item is a parameter in a response. It holds what the members point to, so that a read needs
// one allocation for all of them.
type item struct {
	wire.Parameter
	result              wire.GetParameterResult
	name, selector, arn string
	value               base.SensitiveString
	version             int
	modified            time.Time
}

func newItem(ctx context.Context, r *service.Request, v *fsm.ParameterVersion, name, arn string, decrypt bool) (*item, error) {
	value, err := loadValue(ctx, r, v, arn, decrypt)
	if err != nil {
		return nil, err
	}
	i := &item{name: name, arn: arn, value: value, version: int(v.Number), modified: time.UnixMilli(v.Created)}
	i.Parameter = wire.Parameter{
		Name: &i.name, Type: v.Type, Value: &i.value, Version: &i.version, LastModifiedDate: &i.modified,
		ARN: &i.arn, DataType: &v.DataType,
	}
	return i, nil
}

func checkGet(in *wire.GetParameterRequest) error {
	n := splitName(in.Name)
	if n.isReference() && !isSet(in.WithDecryption) {
		return errReferenceEncrypted
	}
	return n.checkRead()
}

func getParameter(ctx context.Context, r *service.Request, in *wire.GetParameterRequest) (*wire.GetParameterResult, error) {
	i, err := readItem(ctx, r, splitName(in.Name), &r.Resource, isSet(in.WithDecryption))
	if err != nil {
		return nil, splitName(in.Name).explainMissing(r, err)
	}
	recordVersions(r, in.WithDecryption, i.Parameter)
	i.result.Parameter = &i.Parameter
	return &i.result, nil
}

// readItem reads a well-formed name, whose resource the caller is authorized on.
func readItem(ctx context.Context, r *service.Request, n name, res *service.Resource, decrypt bool) (i *item, err error) {
	if n.isReference() {
		i, err = readReference(ctx, r, n)
	} else {
		i, err = readStored(ctx, r, n, res, decrypt)
	}
	if err == nil && n.selector != "" {
		i.selector, i.Selector = n.selector, &i.selector
	}
	return i, err
}

func readStored(ctx context.Context, r *service.Request, n name, res *service.Resource, decrypt bool) (*item, error) {
	p, ok := res.Record.(*fsm.Parameter)
	if !ok || hasExpired(r, p) {
		return nil, errNotFound
	}
	v, ok := selectVersion(r.View, p, n.selector)
	switch {
	case ok:
		return newItem(ctx, r, v, shownName(n, p), res.ARN, decrypt)
	case isDigit(n.selector[1]):
		return nil, versionNotFound(n.selector[1:], n.text)
	}
	return nil, refusal(codeVersionNotFound, "No version of "+n.text+" has the specified label, "+n.selector[1:]+".")
}

// shownName returns the name as the call spelled it, or the stored name for an ARN.
func shownName(n name, p *fsm.Parameter) string {
	if n.isARN() {
		return p.Name
	}
	return n.text
}

func selectVersion(view *fsm.View, p *fsm.Parameter, selector string) (*fsm.ParameterVersion, bool) {
	number := p.Latest
	switch {
	case selector == "":
	case isDigit(selector[1]): // no label begins with a digit
		number, _ = strconv.ParseInt(selector[1:], 10, 64)
	default:
		number, _ = p.Labeled(selector[1:])
	}
	return view.ParameterVersion(p, number)
}

func versionNotFound(version, name string) error {
	return refusal(codeVersionNotFound,
		"Systems Manager could not find version "+version+" of "+name+". Verify the version and try again.")
}

func getParameters(ctx context.Context, r *service.Request, in *wire.GetParametersRequest) (*wire.GetParametersResult, error) {
	resources, err := authorizeAll(r, readable, in.Names)
	if err != nil {
		return nil, err
	}
	out := &wire.GetParametersResult{Parameters: make([]wire.Parameter, 0, len(in.Names)), InvalidParameters: []string{}}
	for at, text := range in.Names {
		if slices.Contains(in.Names[:at], text) {
			continue
		}
		switch i, err := readIfValid(ctx, r, splitName(text), &resources[at], isSet(in.WithDecryption)); {
		case err != nil:
			return nil, err
		case i == nil:
			out.InvalidParameters = append(out.InvalidParameters, text)
		default:
			out.Parameters = append(out.Parameters, i.Parameter)
		}
	}
	recordVersions(r, in.WithDecryption, out.Parameters...)
	slices.Sort(out.InvalidParameters)
	slices.SortStableFunc(out.Parameters, func(a, b wire.Parameter) int {
		return cmp.Or(strings.Compare(*a.Name, *b.Name), strings.Compare(valueOf(a.Selector), valueOf(b.Selector)))
	})
	return out, nil
}

// readIfValid is like readItem, but returns nil for a name that is malformed or not found.
func readIfValid(ctx context.Context, r *service.Request, n name, res *service.Resource, decrypt bool) (*item, error) {
	if n.checkRead() != nil || n.isReference() && !decrypt {
		return nil, nil
	}
	i, err := readItem(ctx, r, n, res, decrypt)
	if r.View.Stale() != nil { // the parameter may exist elsewhere
		return i, err
	}
	if refused, ok := errors.AsType[*awstypes.Error](err); ok && (refused.Code == codeNotFound || refused.Code == codeVersionNotFound) {
		return nil, nil
	}
	return i, err
}
