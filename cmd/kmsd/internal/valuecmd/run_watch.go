package valuecmd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

var errStale = errors.New("the node is cut off from its cluster, so its values may be outdated\nRun kmsd status on a node")

// sourcesPerConnection is how many sources a poll reads one after the other. Each concurrent read keeps a connection
// to the node open, or several, because net/http dials again while a handshake is pending. Nobody waits for a poll, but
// a fixed number of connections would make one of hundreds of sources too slow.
const sourcesPerConnection = 25

// programValues are what a program gets.
type programValues struct {
	env   []string
	files []variable
}

// digests identify the value of each variable and file, by name.
type digests map[string][sha256.Size]byte

func (p programValues) digests() digests {
	d := digests{}
	for _, entry := range p.env {
		name, value, _ := strings.Cut(entry, "=")
		d[name] = sha256.Sum256([]byte(value))
	}
	for _, v := range p.files {
		d[v.name] = sha256.Sum256([]byte(v.value))
	}
	return d
}

// includes reports whether d has all values of other.
func (d digests) includes(other digests) bool {
	for name, digest := range other {
		if d[name] != digest {
			return false
		}
	}
	return true
}

// A watcher reads a program's values, and with --watch finds out when they change.
type watcher struct {
	run    *Run
	std    *cli.Streams
	client *kmsclient.Client

	versions string   // of the program's values; empty if they are unknown
	digests  digests  // of the program's values
	env      []string // the program's variables
	deleted  []string // the program's variables that the last read did not find
	warnings string   // what the last read has warned of
	failure  string   // identifies the last poll's failure, if any
}

// first reads the values for the first start, for which stale ones suffice.
func (w *watcher) first(ctx context.Context) (programValues, error) {
	if w.run.Watch == nil {
		return w.read(ctx, kmsclient.MaxReads)
	}
	ctx, stale := transport.TrackStale(ctx)
	versions, err := w.readVersions(ctx, kmsclient.MaxReads)
	if err != nil {
		return programValues{}, err
	}
	values, err := w.read(ctx, kmsclient.MaxReads)
	if err != nil {
		return programValues{}, err
	}
	w.digests = values.digests()
	w.env = values.env
	if !stale.Load() {
		w.versions = versions
	}
	return values, nil
}

// read resolves and checks all values. It does not repeat the warnings of the previous read.
func (w *watcher) read(ctx context.Context, atOnce int) (programValues, error) {
	variables, err := w.run.resolve(ctx, w.client, atOnce)
	if err != nil {
		return programValues{}, err
	}
	var warnings strings.Builder
	buffered := *w.std
	buffered.Err = &warnings
	env, files, err := w.run.environment(ctx, &buffered, w.client, systemRules, variables)
	if warnings.String() != w.warnings {
		w.warnings = warnings.String()
		_, _ = io.WriteString(w.std.Err, w.warnings)
	}
	return programValues{env, files}, err
}

// awaitChange polls until the program can be started with other values, and calls idle after each other
// poll. It returns nil when ctx ends.
func (w *watcher) awaitChange(ctx context.Context, idle func()) *launch {
	interval := *w.run.Watch
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(interval - rand.N(interval/10)):
		}
		next, err := w.poll(ctx)
		if ctx.Err() == nil {
			w.report(err)
		}
		if next != nil {
			fmt.Fprintln(w.std.Err, "kmsd: restarting the program, because its values have changed")
			return next
		}
		idle()
	}
}

// poll returns the next launch if a value is new or has changed. It reads the versions before the values, so
// that the next poll finds a change between the two. It ignores stale answers, with which two nodes could
// make the program alternate between versions.
func (w *watcher) poll(ctx context.Context) (*launch, error) {
	ctx, stale := transport.TrackStale(ctx)
	atOnce := min(1+len(w.run.watched())/sourcesPerConnection, kmsclient.MaxReads)
	versions, err := w.readVersions(ctx, atOnce)
	if stale.Load() {
		return nil, errStale
	}
	if err != nil || versions == w.versions {
		return nil, err
	}
	values, err := w.read(ctx, atOnce)
	if stale.Load() {
		return nil, errStale
	}
	if err != nil {
		return nil, err
	}
	stored := values.digests()
	if w.digests.includes(stored) {
		w.versions = versions
		w.reportDeleted(stored)
		return nil, nil
	}
	kept := w.keepVanished(&values, stored)
	next, err := w.run.prepare(w.std, values)
	if err != nil {
		return nil, err
	}
	w.versions = versions
	w.digests = values.digests()
	w.env = values.env
	w.deleted = kept
	if len(kept) > 0 {
		warnf(w.std, "this restart keeps the last values of deleted variables: %s\n"+
			"Later restarts omit them. If the program needs them, store them again", strings.Join(kept, ", "))
	}
	return next, nil
}

// keepVanished adds the program's variables that have vanished since the last read, and returns their names.
// Someone who changes one field may have replaced the whole secret by mistake.
func (w *watcher) keepVanished(values *programValues, stored digests) (names []string) {
	for _, entry := range w.env {
		name, _, _ := strings.Cut(entry, "=")
		_, found := stored[name]
		if !found && !slices.Contains(w.deleted, name) {
			values.env = append(values.env, entry)
			names = append(names, name)
		}
	}
	return names
}

// reportDeleted warns once of variables that are no longer stored. A deletion may be a mistake, so it
// causes no restart. It does not block later restarts either, or the program would miss every rotation.
func (w *watcher) reportDeleted(stored digests) {
	var deleted []string
	for name := range w.digests {
		if _, found := stored[name]; !found {
			deleted = append(deleted, name)
		}
	}
	slices.Sort(deleted)
	if len(deleted) > 0 && !slices.Equal(deleted, w.deleted) {
		w.std.PrintError(fmt.Errorf("warning: the program keeps running with deleted values: %s\n"+
			"It loses them at its next restart. If it needs them, store them again", strings.Join(deleted, ", ")))
	}
	w.deleted = deleted
}

// report logs a failure when it begins and when it ends.
func (w *watcher) report(err error) {
	var failure string
	if cause := kmsclient.CauseOf(err); cause != kmsclient.Other {
		failure = fmt.Sprint(cause) // the text varies with ports, times and sessions
	} else if err != nil {
		failure = err.Error()
	}
	if failure == w.failure {
		return
	}
	w.failure = failure
	if err == nil {
		fmt.Fprintln(w.std.Err, "kmsd: the values can be read again")
		return
	}
	w.std.PrintError(fmt.Errorf("warning: the program keeps running with its old values: %w", err))
}
