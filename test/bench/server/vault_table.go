package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
)

// A comparison is one row of the table against Vault.
type comparison struct {
	title, op, client string
	nodes             int
}

var comparisons = []comparison{
	{"Encrypt", "Encrypt", leanClient, 1},
	{"Decrypt", "Decrypt", leanClient, 1},
	{"Generate a data key", "GenerateDataKey", leanClient, 1},
	{"HMAC-SHA-256", "GenerateMac", leanClient, 1},
	{"Sign, RSA-2048", "SignRSA", leanClient, 1},
	{"Sign, ECDSA P-256", "SignECDSA", leanClient, 1},
	{"Sign, Ed25519", "SignEd25519", leanClient, 1},
	{"Create a key", "CreateKey", leanClient, 1},
	{"Read a secret", "GetSecretValue", leanClient, 1},
	{"Write a secret", "PutSecretValue", leanClient, 1},
	{"Encrypt, each product's Go client", "Encrypt", sdkClient, 1},
	{"Encrypt, role session", "Encrypt", roleClient, 1},
	{"Three nodes, fixed rate", mixedOp, leanClient, 3},
}

// name is how -op selects the row.
func (c comparison) name() string {
	if c.client != leanClient {
		return c.client
	}
	return c.op
}

func comparisonNames() (names []string) {
	for _, c := range comparisons {
		names = append(names, c.name())
	}
	return names
}

func (r *report) wantsRow(name string) bool { return r.ops == nil || slices.Contains(r.ops, name) }

// findVault checks the selected rows, and the programs that they need.
func (r *report) findVault(ctx context.Context) (err error) {
	for _, name := range r.ops {
		if !slices.Contains(comparisonNames(), name) {
			return fmt.Errorf("the row %q is none of %s", name, strings.Join(comparisonNames(), ", "))
		}
	}
	r.vaultName, err = vaultName(ctx, r.vault)
	if err == nil && r.wantsRow(sdkClient) {
		r.vaultClient, err = buildVaultClient(ctx, r.dir)
	}
	return err
}

// In every ratio, more than 1 means that kmsd is better.
const vaultHead = "| Call | kmsd, requests/s | %s, requests/s | Throughput, kmsd/Vault (range) | CPU per request, Vault/kmsd " +
	"| kmsd's p99 (ms) | Vault's p99 (ms) |\n|---|---|---|---|---|---|---|"

// besideVault prints the table and draws its chart. It continues after a row has failed.
func (r *report) besideVault(ctx context.Context) (failed error) {
	r.beginTable(fmt.Sprintf(vaultHead, r.vaultName))
	var bars []bar
	for _, c := range comparisons {
		if !r.wantsRow(c.name()) || ctx.Err() != nil {
			continue
		}
		b, err := r.compareWithVault(ctx, c)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", c.name(), err))
			continue
		}
		bars = append(bars, b)
	}
	if r.chart == "" || len(bars) < len(comparisons) {
		return failed
	}
	caption := fmt.Sprintf("Median and range of %d rounds, with TLS, Raft storage and an audit log. Servers and client share %d CPUs.",
		r.rounds, runtime.NumCPU())
	return os.WriteFile(r.chart, chart("kmsd's throughput relative to "+r.vaultName, bars, caption), 0o644)
}

// compareWithVault measures a row on new servers, and prints it.
func (r *report) compareWithVault(ctx context.Context, c comparison) (bar, error) {
	w := r.workload(c.op, encrypt.size, r.conns[0])
	if c.op != mixedOp {
		w.arrivals = 0 // -rate does not limit the rows that measure throughput
	}
	other := program{name: r.vaultName, path: r.vault, nodes: c.nodes, client: c.client}
	rows, err := r.measure(ctx, w, r.kmsd.withTLS(c.nodes, c.client), vaultStarter(other, r.vaultClient))
	if err != nil {
		return bar{}, err
	}
	p := pair{kmsd: rows[0], vault: rows[1]}
	cpu := fmt.Sprintf("%.2f", p.vault.against(p.kmsd, cpuPerCall).median())
	if c.op == mixedOp {
		return p.printMixed(c.title, cpu)
	}
	ratios := p.kmsd.against(p.vault, rate)
	p.print(c.title, ratios.String(), cpu, rate, p99Millis)
	return bar{c.title, ratios}, nil
}

// A pair holds the rounds of both products.
type pair struct{ kmsd, vault row }

func (p pair) print(title, ratio, cpu string, perSecond, p99 quantity) {
	fmt.Printf("| %s | %s | %s | %s | %s | %.1f | %.1f |\n", title,
		withCommas(p.kmsd.median(perSecond)), withCommas(p.vault.median(perSecond)),
		ratio, cpu, p.kmsd.median(p99), p.vault.median(p99))
}

// sustainedShare is the part of a fixed rate below which a server's latency only measures its backlog.
const sustainedShare = 0.98

// printMixed prints a line for the reads and one for the writes. The throughputs are equal, so the
// ratios compare latencies. The CPU time is that of both lines.
func (p pair) printMixed(title, cpu string) (bar, error) {
	for _, r := range []row{p.kmsd, p.vault} {
		if r.median(rate) < sustainedShare*r.arrivals {
			return bar{}, fmt.Errorf("%s sustained %.0f of %.0f reads per second; lower -rate", r.name, r.median(rate), r.arrivals)
		}
	}
	const label = "p99, Vault/kmsd: "
	reads := p.vault.against(p.kmsd, p99Millis)
	writes := p.vault.against(p.kmsd, inBackground(p99Millis))
	p.print(title+": 99% decrypt", label+reads.String(), cpu, rate, p99Millis)
	p.print(title+": 1% create a key", "slowest write, Vault/kmsd: "+writes.String(), "included above", inBackground(rate), inBackground(p99Millis))
	return bar{title + " (read p99, Vault/kmsd)", reads}, nil
}
