// Server measures the performance of a kmsd node. It starts nodes as users run them, and a baseline
// called the floor: a bare HTTP server that only verifies the signature, reads and writes the JSON,
// and encrypts. The servers are loaded alternately in one run, so that a busy machine slows them
// all equally, and the table shows ratios.
//
//	go run ./test/bench/server                        # the most frequent operations
//	go run ./test/bench/server -report all            # beside the floor, Vault and etcd, on up to nine nodes
//	go run ./test/bench/server -report flood          # Decrypt's latency while another account signs with RSA
//	go run ./test/bench/server -report write-flood    # a write's latency while another caller floods the cluster with writes
//	go run ./test/bench/server -report invalid        # Encrypt beside a flood of invalid credentials
//	go run ./test/bench/server -writes                # CreateKey beside etcd's put, three nodes each
//	go run ./test/bench/server -audit -op Encrypt     # what the audit log costs
//	go run ./test/bench/server -secrets               # GetSecretValue and GetParameter beside Decrypt
//	go run ./test/bench/server -copies -tls -nodes 5  # what the copies of audit logs cost
//	go run ./test/bench/server -kmsd old=./old -kmsd new=./new -op Encrypt
//	go run ./test/bench/server -kmsd old=./old -kmsd new=./new -op Encrypt -client sdk
//
// The last two forms compare two builds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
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
	copies   bool
	floor    bool
	client   string
	rounds   int
	rate     float64 // calls per second; 0 for the workload's default
	time     time.Duration
	dir      string
	profile  string // directory for CPU profiles
	etcd     string // path of the binary

	parts  []string // of the report; none for a table
	vault  string   // path of the binary
	before string   // path of an earlier kmsd
	chart  string   // path of the SVG file
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == "floor" {
		exit(serveFloor(os.Args[2] == "tls"))
	}
	p := &plan{}
	ops := flag.String("op", "", "operations, separated by commas: "+strings.Join(operations(), " ")+
		". Default: "+defaultOps+". With -report vault, rows: "+strings.Join(comparisonNames(), " "))
	conns := flag.String("c", "16", "connections")
	sizes := flag.String("size", "32", "bytes to encrypt, to decrypt or to authenticate")
	flag.BoolVar(&p.tls, "tls", false, "speak TLS 1.3: nodes of kmsd server instead of kmsd dev")
	flag.IntVar(&p.nodes, "nodes", 1, "nodes of each cluster")
	flag.BoolVar(&p.writes, "writes", false, "measure CreateKey beside etcd's put, three nodes each")
	flag.BoolVar(&p.audit, "audit", false, "compare with builds that drop their audit records, and that do not index them")
	flag.BoolVar(&p.secrets, "secrets", false, "measure GetSecretValue and GetParameter beside Decrypt")
	flag.BoolVar(&p.copies, "copies", false, "compare with a build whose nodes do not copy each other's audit logs")
	flag.BoolVar(&p.floor, "floor", true, "compare with the floor, unless another flag names a baseline")
	flag.StringVar(&p.client, "client", leanClient, "how to call kmsd: "+strings.Join(clientKinds, ", "))
	flag.StringVar(&p.etcd, "etcd", "", "etcd's binary. Default: build "+etcdVersion)
	flag.StringVar(&p.profile, "profile", "", "a directory into which each kmsd process writes a CPU profile")
	flag.IntVar(&p.rounds, "rounds", 0, "rounds, whose median counts. Default: 5, and 9 in the short parts of -report")
	flag.DurationVar(&p.time, "time", time.Second, "time of each measurement")
	flag.Float64Var(&p.rate, "rate", 0, fmt.Sprintf("calls per second, at fixed intervals, for %d times -time. "+
		"Default: %d for flood, %d for write-flood, %d for %s, otherwise no limit", openLoopFactor, floodRate, besideWritesRate, mixedRate, mixedOp))
	flag.Func("kmsd", "a build, as "+programForm+"; may be repeated. Default: this checkout's", func(s string) error {
		program, err := parseProgram(s)
		p.programs = append(p.programs, program)
		return err
	})
	p.addReportFlags()
	flag.Parse()
	if *ops != "" {
		p.ops = strings.Split(*ops, ",")
	}
	var err, badSize error
	p.conns, err = numbers(*conns)
	p.sizes, badSize = numbers(*sizes)
	exit(errors.Join(err, badSize, p.check()))
	exit(p.run())
}

func (p *plan) addReportFlags() {
	usage := "measure the figures of the performance page: all, or some of " + strings.Join(partNames(), ",")
	flag.Func("report", usage, func(list string) (err error) {
		p.parts, err = parseParts(list)
		return err
	})
	flag.StringVar(&p.vault, "vault", "vault", "Vault's binary, for -report")
	flag.StringVar(&p.before, "before", "", "an earlier build of kmsd, with which -report compares the SDK's calls")
	flag.StringVar(&p.chart, "chart", "", "an SVG file into which -report draws the ratios to Vault, unless -op selects rows")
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

// check refuses flags that make no sense.
func (p *plan) check() error {
	if p.rounds < 0 || p.nodes < 1 || p.time <= 0 || p.rate < 0 {
		return errors.New("-rounds, -nodes, -rate and -time must be positive")
	}
	takesOneBuild := func(part string) bool { return !slices.Contains([]string{"flood", "write-flood", "invalid"}, part) }
	if len(p.programs) > 1 && slices.ContainsFunc(p.parts, takesOneBuild) {
		return errors.New("only the parts flood, write-flood and invalid take more than one -kmsd")
	}
	if p.programs != nil && slices.Contains(p.parts, "nodes") {
		return errors.New("the part nodes compares two builds of this checkout, and takes no -kmsd")
	}
	if p.programs != nil && p.profile != "" {
		return errors.New("-profile builds this checkout, and takes no -kmsd")
	}
	return checkClient(p.client)
}

// run starts everything, measures, and prints the results.
func (p *plan) run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if p.dir, err = os.MkdirTemp("", "kmsd-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(p.dir)
	if p.parts != nil {
		return p.printReport(ctx)
	}
	return p.printTable(ctx)
}
