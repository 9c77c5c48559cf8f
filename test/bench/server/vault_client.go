package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// buildVaultClient builds the module test/bench/vaultclient into dir.
func buildVaultClient(ctx context.Context, dir string) (string, error) {
	path := filepath.Join(dir, "vaultclient")
	_, err := output(ctx, nil, "go", "build", "-C", "test/bench/vaultclient", "-o", path, ".")
	return path, err
}

// goClientRunner prepares a Transit workload, whose rounds test/bench/vaultclient runs.
func (v *vault) goClientRunner(ctx context.Context, path string, w work) (runner, error) {
	calls, err := v.transitCalls(ctx, w)
	return func(ctx context.Context, d time.Duration) (round, error) {
		job, err := json.Marshal(object{
			"URL": "https://" + v.addresses[0], "Token": v.token, "CA": v.ca,
			"Calls": calls, "Field": transitOperations[w.op].output,
			"Callers": w.conns, "Warm": warm, "Time": d,
		})
		if err != nil {
			return round{}, err
		}
		return runVaultClient(ctx, path, job, d)
	}, err
}

func runVaultClient(ctx context.Context, path string, job []byte, d time.Duration) (round, error) {
	command := exec.CommandContext(ctx, path)
	command.Stdin = bytes.NewReader(job)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return round{}, err
	}
	var result struct {
		Calls     int64
		Latencies []time.Duration
	}
	if err := json.Unmarshal(out, &result); err != nil {
		return round{}, err
	}
	var all hist
	for _, latency := range result.Latencies {
		all.add(latency)
	}
	return newRound(&all, result.Calls, d)
}
