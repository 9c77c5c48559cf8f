package ssmapi

import (
	"context"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

func validLabel(label string) bool {
	return validSegment(label) && !isDigit(label[0]) && !hasPrefixFold(label, "aws") && !hasPrefixFold(label, "ssm")
}

// labelTarget returns the command's parameter and version, by default the latest.
func labelTarget(r *service.Request, name string, version *int) (fsm.LabelParameter, error) {
	p := parameterOf(r)
	if p == nil {
		return fsm.LabelParameter{}, refusal(codeNotFound, "Parameter "+splitName(name).text+" not found.")
	}
	c := fsm.LabelParameter{ParameterID: p.ParameterID, Version: int64(valueOr(version, int(p.Latest)))}
	if !p.HasVersion(c.Version) {
		return c, versionNotFound(strconv.FormatInt(c.Version, 10), p.Name)
	}
	return c, nil
}

func labelVersion(_ context.Context, r *service.Request, in *wire.LabelParameterVersionRequest) (fsm.Args, *wire.LabelParameterVersionResult, error) {
	c, err := labelTarget(r, in.Name, in.ParameterVersion)
	if err != nil {
		return nil, nil, err
	}
	c.Labels = slices.DeleteFunc(slices.Clone(in.Labels), func(label string) bool { return !validLabel(label) })
	return c, labelResult(r, in.Labels, int(c.Version)), nil
}

func repeatLabel(r *service.Request, once *fsm.IdempotencyRecord) (*wire.LabelParameterVersionResult, error) {
	var in wire.LabelParameterVersionRequest
	if err := in.Decode(r.Body); err != nil {
		return nil, err
	}
	version, err := strconv.Atoi(once.IDs[0])
	return labelResult(r, in.Labels, version), err
}

func labelResult(r *service.Request, labels []string, version int) *wire.LabelParameterVersionResult {
	rejected := []string{}
	for _, label := range labels {
		if !validLabel(label) && !slices.Contains(rejected, label) {
			rejected = append(rejected, label)
		}
	}
	r.Record.ResponseElements.Strings("invalidLabels", rejected)
	r.Record.ResponseElements.Int("parameterVersion", int64(version))
	return &wire.LabelParameterVersionResult{InvalidLabels: rejected, ParameterVersion: &version}
}

func unlabelVersion(_ context.Context, r *service.Request, in *wire.UnlabelParameterVersionRequest) (fsm.Args, *wire.UnlabelParameterVersionResult, error) {
	c, err := labelTarget(r, in.Name, in.ParameterVersion)
	if err != nil {
		return nil, nil, err
	}
	c.Labels = in.Labels
	attached := parameterOf(r).LabelsOf(c.Version)
	return fsm.UnlabelParameter(c), unlabelResult(r, in.Labels, func(at int) bool { return slices.Contains(attached, in.Labels[at]) }), nil
}

func repeatUnlabel(r *service.Request, once *fsm.IdempotencyRecord) (*wire.UnlabelParameterVersionResult, error) {
	var in wire.UnlabelParameterVersionRequest
	if err := in.Decode(r.Body); err != nil {
		return nil, err
	}
	return unlabelResult(r, in.Labels, func(at int) bool { return hasPosition(once, at) }), nil
}

// unlabelResult sorts the labels by whether they were removed. removed takes a position in labels.
func unlabelResult(r *service.Request, labels []string, removed func(int) bool) *wire.UnlabelParameterVersionResult {
	out := &wire.UnlabelParameterVersionResult{RemovedLabels: []string{}, InvalidLabels: []string{}}
	for at, label := range labels {
		switch {
		case slices.Contains(labels[:at], label):
		case removed(at):
			out.RemovedLabels = append(out.RemovedLabels, label)
		default:
			out.InvalidLabels = append(out.InvalidLabels, label)
		}
	}
	r.Record.ResponseElements.Strings("removedLabels", out.RemovedLabels)
	r.Record.ResponseElements.Strings("invalidLabels", out.InvalidLabels)
	return out
}
