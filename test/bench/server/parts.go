package main

import (
	"context"
	"errors"
	"fmt"
)

// encrypt is the workload of most parts of the report.
var encrypt = work{op: "Encrypt", size: 32, conns: 16}

// withTLS returns a starter for a cluster of kmsd server processes, named after its settings.
func (p program) withTLS(nodes int, client string) starter {
	p.nodes, p.client = nodes, client
	if nodes > 1 {
		p.name += fmt.Sprintf(", %d nodes", nodes)
	}
	if client != leanClient {
		p.name += ", " + client
	}
	return p.starter(true)
}

func (r *report) besideFloor(ctx context.Context) error {
	plain := program{name: "kmsd, no TLS", path: r.kmsd.path, nodes: 1}
	rows, err := r.measureRows(ctx, encrypt, floorStarter(false), plain.starter(false))
	if err == nil {
		r.addRatio("Encrypt on one node without TLS: rate against the floor", rate, rows[1], rows[0])
	}
	return err
}

func (r *report) compareClients(ctx context.Context) error {
	starters := []starter{r.kmsd.withTLS(1, leanClient), r.kmsd.withTLS(1, reconnectingClient), r.kmsd.withTLS(1, sdkClient)}
	if r.before != "" {
		starters = append(starters, program{name: "before", path: r.before}.withTLS(1, sdkClient))
	}
	rows, err := r.measureRows(ctx, encrypt, starters...)
	if err != nil {
		return err
	}
	r.addRatio("CPU per call: a new connection against an open one", cpuPerCall, rows[1], rows[0])
	r.addRatio("CPU per call: the SDK for Go (HTTP/2) against HTTP/1.1", cpuPerCall, rows[2], rows[0])
	if r.before != "" {
		r.addRatio("CPU per call from the SDK for Go: against the earlier build", cpuPerCall, rows[2], rows[3])
	}
	return nil
}

// compareClusters measures one size at a time, because idle nodes take CPU time from the others.
func (r *report) compareClusters(ctx context.Context) error {
	rows, err := r.compareCluster(ctx, 3, floorStarter(true))
	if err != nil {
		return err
	}
	r.addRatio("Encrypt on 3 nodes with TLS: rate against the floor", rate, rows[1], rows[2])
	if _, err := r.compareCluster(ctx, 5); err != nil {
		return err
	}
	_, err = r.compareCluster(ctx, 9)
	return err
}

func (r *report) compareCluster(ctx context.Context, nodes int, more ...starter) ([]row, error) {
	starters := []starter{r.noCopies.withTLS(nodes, leanClient), r.kmsd.withTLS(nodes, leanClient)}
	rows, err := r.measureRows(ctx, encrypt, append(starters, more...)...)
	if err != nil {
		return nil, err
	}
	if copiedPerCall(rows[0].total()) >= 1 {
		return nil, errors.New("the build without copies stores copies")
	}
	if rows[1].median(copiedPerCall) < 1 {
		return nil, errors.New("kmsd stored no copies")
	}
	r.addRatio(fmt.Sprintf("CPU per Encrypt on %d nodes: against no copies", nodes), cpuPerCall, rows[1], rows[0])
	return rows, nil
}

func (r *report) besideEtcd(ctx context.Context) error {
	for _, conns := range []int{1, 16, 64} {
		w := work{op: "CreateKey", size: 32, conns: conns}
		rows, err := r.measureRows(ctx, w, etcdStarter(r.etcd), r.kmsd.withTLS(3, leanClient))
		if err != nil {
			return err
		}
		r.addRatio(fmt.Sprintf("CreateKey, %d at a time: rate against etcd's put", conns), rate, rows[1], rows[0])
	}
	return nil
}
