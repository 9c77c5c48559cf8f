package main

import (
	"context"
	"fmt"
	"net"
	"strings"
)

// invalidOp is the workload of calls with unknown access keys.
const invalidOp = "Invalid"

// besideInvalid compares the last build with the first: valid calls, a flood of invalid credentials, and both at once.
func (r *report) besideInvalid(ctx context.Context) error {
	var starters []starter
	for _, p := range r.programs {
		starters = append(starters, p.starter(true))
	}
	flood := work{op: invalidOp, conns: 16}
	both := encrypt
	both.background = &flood
	for _, each := range []struct {
		name string
		work work
	}{{"Encrypt", encrypt}, {"Invalid credentials", flood}, {"Encrypt beside invalid credentials", both}} {
		rows, err := r.measureRows(ctx, each.work, starters...)
		if err != nil {
			return err
		}
		last := rows[len(rows)-1]
		r.addRatio(each.name+": CPU per call against the first build", cpuPerCall, last, rows[0])
		r.addRatio(each.name+": rate against the first build", rate, last, rows[0])
	}
	return nil
}

// invalidCallers try many access key IDs, each from its own loopback network. A node's list of
// attempts is then full, which is the most work for it.
func invalidCallers(clients []*client) newCaller {
	return func(number int) (caller, error) {
		c := *clients[number%len(clients)]
		var signed [][]byte
		for i := range prepared {
			c.id = fmt.Sprintf("AKIA%016d", i)
			signed = append(signed, c.text("ListKeys", []byte("{}")))
		}
		x, err := dialFrom(&net.TCPAddr{IP: net.IPv4(127, 0, byte(1+number), 1)}, c.address, c.tls)
		return refusedCaller{&leanCaller{x, cycle(signed, number)}}, err
	}
}

// A refusedCaller succeeds if the server does not recognize its access key.
type refusedCaller struct{ caller }

func (c refusedCaller) call() error {
	err := c.caller.call()
	if err == nil || !strings.Contains(err.Error(), "UnrecognizedClientException") {
		return fmt.Errorf("an unknown access key was not refused as such: %v", err)
	}
	return nil
}
