package main

import (
	"context"
	"fmt"
	"time"

	"github.com/kmsd/kmsd/bench/internal/node"
	"github.com/kmsd/kmsd/internal/test/realcluster/launcher"
	"github.com/kmsd/kmsd/wire/admin"
)

// measureReplay makes the call of kmsd key policy --set, for a policy that denies one of a key's callers.
func measureReplay(ctx context.Context, t *trial) (workload, result string, err error) {
	callers := t.scaled(200)
	n, err := t.newAgedNode(ctx, t.scaled(400), callers)
	if err != nil {
		return "", "", err
	}
	if _, err := n.Start(ctx); err != nil {
		return "", "", err
	}
	err = launcher.Await(ctx, time.Minute, time.Second, func() error { // the copies are opened after the start
		_, err := searchLastDay(ctx, n)
		return err
	})
	if err != nil {
		return "", "", err
	}
	in := admin.ReplayKeyPolicyRequest{KeyID: busyKey, Policy: denying(roleARN(0)), ByCaller: new(true)}
	var out admin.ReplayKeyPolicyResponse
	used, err := cpuTimeOf(n, func() error { return n.Client.Route("/v1/access/policy-replay", &in, &out) })
	if err != nil {
		return "", "", err
	}
	workload = fmt.Sprintf("a policy that denies one of %d callers, each using %d operations", callers, callsPerObject)
	result = fmt.Sprintf("%d of %d calls unchecked, in %.1f s; %d operations refused",
		out.UncheckedCalls, out.Calls+out.UncheckedCalls, used.Seconds(), len(out.Changes))
	if out.Incomplete {
		result += "; the period is incomplete"
	}
	return workload, result, nil
}

func denying(role string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + node.AccountID(0) + `"},"Action":"kms:*","Resource":"*"},` +
		`{"Effect":"Deny","Principal":{"AWS":"` + role + `"},"Action":"kms:*","Resource":"*"}]}`
}
