package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/test/bench/internal/node"
	"github.com/kmsd/kmsd/test/kit/realcluster/launcher"
	"github.com/kmsd/kmsd/wire/admin"
)

// replayDays covers the 35 days that a replay reads.
const replayDays = 40

// measureReplay makes the call of kmsd key policy --set, for a policy that denies one of a key's callers.
func measureReplay(ctx context.Context, t *trial) (workload, result string, err error) {
	callers := t.scaled(200)
	n, err := t.newAgedNode(ctx, replayDays, callers)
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
	out, used, err := completeReplay(ctx, n)
	if err != nil {
		return "", "", err
	}
	workload = fmt.Sprintf("a policy that denies one of %d callers, each using %d operations", callers, callsPerObject)
	result = fmt.Sprintf("%d of %d calls unchecked, in %.1f s; %d operations refused",
		out.UncheckedCalls, out.Calls+out.UncheckedCalls, used.Seconds(), len(out.Changes))
	if out.Incomplete {
		result += ". " + out.Notes[len(out.Notes)-1]
	}
	return workload, result, nil
}

// completeReplay repeats a replay that runs out of time, because its limits are in real time and the machine may be busy.
func completeReplay(ctx context.Context, n *node.Node) (out *admin.ReplayKeyPolicyResponse, used time.Duration, err error) {
	const attempts = 10
	in := admin.ReplayKeyPolicyRequest{KeyID: busyKey, Policy: denying(roleARN(0)), ByCaller: new(true)}
	for range attempts {
		out = new(admin.ReplayKeyPolicyResponse)
		used, err = cpuTimeOf(n, func() error { return n.Client.Route("/v1/access/policy-replay", &in, out) })
		if err != nil || out.UncheckedCalls == 0 && !out.Incomplete {
			break
		}
		log.Printf("replay: %d calls unchecked after %v of CPU time; incomplete: %t", out.UncheckedCalls, used, out.Incomplete)
		sleep.For(ctx, 10*time.Second)
	}
	return out, used, err
}

func denying(role string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + node.AccountID(0) + `"},"Action":"kms:*","Resource":"*"},` +
		`{"Effect":"Deny","Principal":{"AWS":"` + role + `"},"Action":"kms:*","Resource":"*"}]}`
}
