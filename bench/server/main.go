// Server measures the performance of a kmsd node. It starts nodes as users run them, and a baseline
// called the floor: a bare HTTP server that only verifies the signature, reads and writes the JSON,
// and encrypts. The servers are loaded alternately in one run, so that a busy machine slows them
// all equally, and the table shows ratios.
//
//	go run ./bench/server                        # the most frequent operations
//	go run ./bench/server -writes                # CreateKey beside etcd's put, three nodes each
//	go run ./bench/server -audit -op Encrypt     # what the audit log costs
//	go run ./bench/server -secrets               # GetSecretValue and GetParameter beside Decrypt
//	go run ./bench/server -kmsd old=./old -kmsd new=./new -op Encrypt
//
// The last form compares two builds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A plan describes what one run measures.
type plan struct {
	programs []program
	ops      []string
	conns    []int
	sizes    []int
	tls      bool
	nodes    int
	writes   bool
	audit    bool
	secrets  bool
	rounds   int
	time     time.Duration
	dir      string
	etcd     string // path of the binary
}

// A program is a build of kmsd.
type program struct{ name, path string }

func main() {
	if len(os.Args) == 3 && os.Args[1] == "floor" {
		exit(serveFloor(os.Args[2] == "tls"))
	}
	p := &plan{}
	ops := flag.String("op", "Encrypt,Decrypt,GenerateDataKey", "operations, separated by commas: "+strings.Join(operations(), " "))
	conns := flag.String("c", "16", "connections")
	sizes := flag.String("size", "32", "bytes to encrypt, to decrypt or to authenticate")
	flag.BoolVar(&p.tls, "tls", false, "speak TLS 1.3: nodes of kmsd server instead of kmsd dev")
	flag.IntVar(&p.nodes, "nodes", 1, "nodes of each cluster")
	flag.BoolVar(&p.writes, "writes", false, "measure CreateKey beside etcd's put, three nodes each")
	flag.BoolVar(&p.audit, "audit", false, "compare with builds that drop their audit records, and that do not index them")
	flag.BoolVar(&p.secrets, "secrets", false, "measure GetSecretValue and GetParameter beside Decrypt")
	flag.IntVar(&p.rounds, "rounds", 5, "rounds, whose median counts")
	flag.DurationVar(&p.time, "time", time.Second, "time of each measurement")
	flag.Func("kmsd", "a build, as NAME=FILE; may be repeated. Default: this checkout's", func(s string) error {
		name, path, ok := strings.Cut(s, "=")
		if !ok {
			return errors.New("it has the form NAME=FILE")
		}
		p.programs = append(p.programs, program{name, path})
		return nil
	})
	flag.Parse()
	p.ops = strings.Split(*ops, ",")
	var err, badSize error
	p.conns, err = numbers(*conns)
	p.sizes, badSize = numbers(*sizes)
	exit(errors.Join(err, badSize))
	exit(p.run())
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	if len(os.Args) == 3 && os.Args[1] == "floor" {
		os.Exit(0)
	}
}

func numbers(list string) ([]int, error) {
	var out []int
	for s := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("%q is no positive number", s)
		}
		out = append(out, n)
	}
	return out, nil
}

// run starts everything, measures, and prints the table.
func (p *plan) run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if p.dir, err = os.MkdirTemp("", "kmsd-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(p.dir)
	if len(p.programs) == 0 {
		if p.programs, err = buildKMSD(ctx, p.dir, p.audit); err != nil {
			return err
		}
	}
	if p.writes {
		p.ops, p.sizes, p.nodes, p.tls = []string{"CreateKey"}, []int{32}, 3, true
		if p.etcd, err = buildEtcd(ctx, p.dir); err != nil {
			return err
		}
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
				if err := compare(ctx, work{op: op, size: size, conns: conns}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// compare measures a workload and prints its rows.
func (p *plan) compare(ctx context.Context, w work) error {
	return p.onNewServers(ctx, func(subjects []*subject) error {
		rows, err := p.measure(ctx, subjects, w)
		printRows(rows)
		return err
	})
}

// onNewServers starts fresh subjects for a single use. Reused servers would still be writing
// snapshots and compressing audit files from the previous workload.
func (p *plan) onNewServers(ctx context.Context, use func([]*subject) error) error {
	dir, err := os.MkdirTemp(p.dir, "servers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	subjects, err := p.subjects(ctx, dir)
	for _, s := range subjects {
		defer s.stop()
	}
	if err != nil {
		return err
	}
	return use(subjects)
}

// subjects starts the servers to compare. The first one is the baseline.
func (p *plan) subjects(ctx context.Context, dir string) (all []*subject, err error) {
	if p.writes {
		etcd, err := startEtcd(ctx, p.etcd, dir)
		if err != nil {
			return nil, err
		}
		all = append(all, etcd)
	} else if !p.audit {
		floor, err := startFloor(ctx, p.tls)
		if err != nil {
			return nil, err
		}
		all = append(all, floor)
	}
	for _, program := range p.programs {
		s, err := startKMSD(ctx, program, filepath.Join(dir, program.name+"-data"), p.nodes, p.tls)
		if err != nil {
			return all, fmt.Errorf("%s: %w", program.name, err)
		}
		all = append(all, s)
	}
	return all, nil
}

// measure loads each subject in each round, and returns the median of the rounds.
func (p *plan) measure(ctx context.Context, subjects []*subject, w work) ([]row, error) {
	return p.measureEach(ctx, subjects, slices.Repeat([]work{w}, len(subjects)))
}

// measureEach is like measure, with a workload for each subject.
func (p *plan) measureEach(ctx context.Context, subjects []*subject, works []work) ([]row, error) {
	rows := make([]row, len(subjects))
	loads := make([]*load, len(subjects))
	for i, s := range subjects {
		w := works[i]
		calls, err := s.prepare(w)
		if err != nil {
			return nil, fmt.Errorf("%s: preparing %s: %w", s.name, w.op, err)
		}
		loads[i] = &load{work: w, subject: s, calls: calls}
		rows[i] = row{work: w, name: s.name}
	}
	for range p.rounds {
		for i, l := range loads {
			r, err := l.run(ctx, p.time)
			if err != nil {
				return nil, fmt.Errorf("%s: %s: %w", l.subject.name, l.work.op, err)
			}
			rows[i].rounds = append(rows[i].rounds, r)
		}
	}
	for i := range rows {
		rows[i].base = &rows[0]
	}
	return rows, nil
}
