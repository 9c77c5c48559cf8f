package commandtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testport"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

var (
	threePrefixes = " --read-secrets p0/ --read-secrets p1/ --write-secrets p2/"
	mixedRights   = " --key shop --read-secrets p1/ --parameter-path /p0" + secretFlags(5)
)

func secretFlags(count int) (flags string) {
	for i := range count {
		flags += fmt.Sprint(" --secret p0/s", i)
	}
	return flags
}

type dailyCommand struct {
	name, args, before string
	// failure is a part of the expected error.
	failure string
	// roundTrips is the test's limit. It includes two for each new connection, and the command's own pauses.
	roundTrips int
}

var dailyCommands = []dailyCommand{
	{name: "user list", args: "--json", roundTrips: 8},
	{name: "app list", args: "--json", roundTrips: 11},
	{name: "team list", roundTrips: 8},
	{name: "team create", args: "new$N" + threePrefixes, roundTrips: 38},
	{name: "team show", args: "t0", roundTrips: 28},
	{name: "app create", args: "new$N" + mixedRights, roundTrips: 47},
	{name: "app show", args: "shop", roundTrips: 29},
	// It fails after its last read, because the program would replace the test.
	{name: "run", args: secretFlags(50) + " --env A=secret:p0/s0#absent -- false", failure: `no field "absent"`, roundTrips: 7},
	{name: "secret list", roundTrips: 10},
	{name: "user delete", args: "new$N --yes", before: "user create new$N --team t0", roundTrips: 66},
	{name: "key show", args: "shop", roundTrips: 18},
	{name: "key list", roundTrips: 5},
	{name: "explain", args: "--who Decrypt shop", roundTrips: 8},
	{name: "doctor", roundTrips: 10 + 17}, // the node tests its CPU for half a second
	{name: "audit search", roundTrips: 8},
}

// Computing takes no virtual time, so a command's duration counts its sequential round trips.
func TestDailyCommandsMakeFewRoundTrips(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // until the delayed writes have ended
		a := newLargeAccount(t, newServedNode(t).machine, 50, 600, 60)
		for _, c := range dailyCommands {
			got := int(a.measure(t, c) / roundTrip)
			if got == 0 || got > c.roundTrips {
				t.Errorf("%s takes %d round trips, want 1 to %d", c.name, got, c.roundTrips)
			}
		}
	})
}

// BenchmarkDailyCommands calls one node over TLS, with AWS's request quotas. Both sides run in this process.
func BenchmarkDailyCommands(b *testing.B) {
	a := newLargeAccount(b, serveForBenchmark(b), 2000, 2000, 200)
	for _, c := range dailyCommands {
		b.Run(c.name, func(b *testing.B) {
			var total time.Duration
			for b.Loop() {
				total += a.measure(b, c)
			}
			b.ReportMetric(0, "ns/op") // it would include the preparations
			b.ReportMetric(total.Seconds()/float64(b.N), "s/op")
		})
	}
}

// serveForBenchmark starts a node on real sockets, and returns a machine with its root credential.
func serveForBenchmark(b *testing.B) *machine {
	n := &testNode{machine: newMachine(nil)}
	dir := testhost.SocketDir(b)
	api := testport.Addr(b)
	flags := []string{
		"--data", dir + "/data", "--seal", "file:" + dir + "/seal.key", "--seal-on-same-disk", "--drain", "100ms",
		"--cluster-listen", testport.Addr(b), "--api-listen", api, "--metrics-listen", "127.0.0.1:0",
	}
	var created, log testtext.Buffer
	p := n.process(&created, &log)
	run(b.Context(), append([]string{"init", "--json"}, flags...), p)
	if err := json.Unmarshal(created.Bytes(), &n.created); err != nil {
		b.Fatalf("init: %s", log.Bytes())
	}
	var server sync.WaitGroup
	server.Go(func() { run(b.Context(), append([]string{"server"}, flags...), p) })
	b.Cleanup(server.Wait)
	for start := time.Now(); !bytes.Contains(log.Bytes(), []byte("node ready")); time.Sleep(roundTrip) {
		if time.Since(start) > waitTimeout {
			b.Fatalf("server: %s", log.Bytes())
		}
	}
	n.asRoot()
	n.env["AWS_ENDPOINT_URL"] = "https://" + api
	n.env["AWS_CA_BUNDLE"] = n.created.CAFile
	return n.machine
}
