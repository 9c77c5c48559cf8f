package ssmapi

import (
	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// Tasks returns the leader's scheduled task, which applies parameter policies. Its audit event has
// the details that AWS sends to EventBridge as "Parameter Store Policy Action".
func Tasks() []*service.Task {
	return []*service.Task{{Event: "ParameterPolicyAction", Find: (*fsm.View).DueParameters, Plan: planPolicy}}
}

func planPolicy(view *fsm.View, due fsm.Due, _ int64, record *audit.Record) (fsm.Args, error) {
	p, ok := view.Parameter(fsm.ParameterID{Account: due.Account, Region: due.Region, Path: due.Name})
	if !ok {
		return nil, nil
	}
	next, ok := p.NextPolicy()
	if !ok || next.Due != due.At {
		return nil, nil
	}
	record.EventSource = wire.ServiceName + ".amazonaws.com"
	record.Resources = []audit.Resource{{Account: p.Account, ARN: p.ARN()}}
	record.Details.String("parameterName", p.Name)
	record.Details.String("parameterType", latest(view, p).Type)
	record.Details.String("policyType", next.Type)
	record.Details.String("policyContent", next.Text)
	return fsm.RunParameterPolicy{ParameterID: p.ParameterID, Due: next.Due}, nil
}
