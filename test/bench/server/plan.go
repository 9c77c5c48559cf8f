package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

const (
	defaultOps  = "Encrypt,Decrypt,GenerateDataKey"
	tableRounds = 5
)

// printTable measures each combination of operation, size and number of connections.
func (p *plan) printTable(ctx context.Context) error {
	p.rounds = cmp.Or(p.rounds, tableRounds)
	if p.ops == nil {
		p.ops = strings.Split(defaultOps, ",")
	}
	if p.writes {
		p.ops, p.sizes, p.nodes, p.tls = []string{"CreateKey"}, []int{32}, 3, true
	}
	if err := p.build(ctx); err != nil {
		return err
	}
	head, compare := tableHead, p.compare
	if p.audit {
		head, compare = auditHead, p.compareAudit
	}
	if p.secrets {
		p.ops, compare = []string{"Decrypt"}, p.compareSecrets
	}
	fmt.Println(head)
	for _, op := range p.ops {
		for _, size := range p.sizes {
			for _, conns := range p.conns {
				if err := compare(ctx, p.workload(op, size, conns)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (p *plan) workload(op string, size, conns int) work {
	if op == mixedOp {
		return mixed(cmp.Or(p.rate, mixedRate), size)
	}
	return work{op: op, size: size, conns: conns, arrivals: p.rate}
}

// build builds the programs that the flags ask for, and gives each the flags' defaults.
func (p *plan) build(ctx context.Context) error {
	var cuts []cut
	if p.copies {
		cuts = append(cuts, noCopies)
	}
	if len(p.programs) == 0 {
		whole, err := p.buildKMSD(ctx)
		if err != nil {
			return err
		}
		p.programs = []program{whole}
		if p.audit {
			cuts = append(cuts, auditCuts...)
		}
	}
	baselines, err := buildCuts(ctx, p.dir, cuts...)
	if err != nil {
		return err
	}
	p.programs = slices.Concat(baselines, p.programs)
	p.applyDefaults()
	if p.writes && p.etcd == "" {
		p.etcd, err = buildEtcd(ctx, p.dir)
	}
	return err
}

func (p *plan) applyDefaults() {
	for i := range p.programs {
		program := &p.programs[i]
		program.nodes = cmp.Or(program.nodes, p.nodes)
		program.client = cmp.Or(program.client, p.client)
		p.tls = p.tls || program.client == sdkClient // the SDK uses HTTP/2 only over TLS
	}
}

// starters lists the servers to compare. The first one is the baseline.
func (p *plan) starters(w work) (all []starter) {
	floorServes := p.client == leanClient && apiOf(w.op).service == "kms"
	if p.writes {
		all = append(all, etcdStarter(p.etcd))
	} else if p.floor && !p.audit && !p.copies && floorServes {
		all = append(all, floorStarter(p.tls))
	}
	for _, program := range p.programs {
		all = append(all, program.starter(p.tls))
	}
	return all
}

// compare measures a workload and prints its rows.
func (p *plan) compare(ctx context.Context, w work) error {
	rows, err := p.measure(ctx, w, p.starters(w)...)
	printRows(rows)
	return err
}
