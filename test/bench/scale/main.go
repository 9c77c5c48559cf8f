// Scale measures how kmsd performs with many keys: memory, startup time, Encrypt throughput,
// listing, snapshots, and the time that a node takes to join. It generates the states, runs kmsd on
// them on loopback, and prints a Markdown table. "make bench-scale" runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/test/bench/internal/node"
)

func main() {
	program := flag.String("kmsd", "bin/kmsd", "the program to measure")
	sizes := flag.String("keys", "1000,10000,100000,1000000", "how many keys, one state after the other; a million needs 10 GB of disk")
	parent := flag.String("dir", "", "where to make the nodes' directories, which are removed at the end; default: the system's")
	picture := flag.String("curves", "", "a file for the table as curves, in SVG")
	customers := flag.Int("customers", 0, "instead, create a key for each of this many customers, and compare Decrypts on all with those on one")
	duration := flag.Duration("time", 3*time.Minute, "how long -customers measures, in whole minutes")
	commands := flag.Bool("commands", false, "instead, measure what commands cost a node that has a key for each customer, for each size in -keys")
	flag.Parse()
	dir, err := os.MkdirTemp(*parent, "kmsd-scale-")
	if err == nil && *customers > 0 {
		err = compareCustomers(context.Background(), *program, dir, *customers, *duration)
	} else if err == nil && *commands {
		err = compareCommands(context.Background(), *program, dir, strings.Split(*sizes, ","))
	} else if err == nil {
		err = run(context.Background(), *program, dir, *picture, strings.Split(*sizes, ","))
	}
	if err = errors.Join(err, os.RemoveAll(dir)); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

// compared is the number of keys on the baseline node.
const compared = 100

func run(ctx context.Context, program, dir, picture string, sizes []string) (err error) {
	small, _, err := found(ctx, program, filepath.Join(dir, "small"), compared)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, small.Stop()) }()
	if _, err := small.Start(ctx); err != nil {
		return err
	}
	fmt.Println(tableHead())
	var all []figures
	for i, size := range sizes {
		keys, err := strconv.Atoi(size)
		if err != nil || keys < compared {
			return fmt.Errorf("%q is no number of keys, %d at least", size, compared)
		}
		f, err := measure(ctx, small, program, filepath.Join(dir, size), keys, i == len(sizes)-1)
		if err != nil {
			return fmt.Errorf("after %s: %w", f.tableRow(), err)
		}
		fmt.Println(f.tableRow())
		all = append(all, f)
	}
	if picture == "" {
		return nil
	}
	return os.WriteFile(picture, curves(all), 0o644)
}

// found creates a cluster's first node with the given number of keys. It measures the memory that
// the state uses and the duration of the node's first snapshot.
func found(ctx context.Context, program, dir string, keys int) (*node.Node, figures, error) {
	f, before := figures{keys: keys}, liveHeap()
	n, err := node.New(program, dir)
	if err != nil {
		return nil, f, err
	}
	state, keyring, err := node.Build(keys)
	if err != nil {
		return nil, f, err
	}
	f.heap = (liveHeap() - before) / 1e6
	began := time.Now()
	err = n.Write(ctx, state, keyring)
	f.snapshot = time.Since(began).Seconds()
	return n, f, err
}

// liveHeap returns the size of this program's live heap in bytes.
func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // emptying sync.Pools takes two collections
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}
