package commandtest

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// A commandRow describes one use of a command that calls a server. Its texts can use the variables of
// faultSite.prepare and outputVariables.
type commandRow struct {
	line   string
	before func(*faultSite)
	// result is the command's stated result. Commands that revoke, delete or write more than once need one.
	result condition
	// partial matches what the command says if it fails after one of its writes has succeeded.
	partial string
	// noFailover is what the command says instead of failing over.
	noFailover string
	// success is the output that shows success, if the exit code does not.
	success string
	// servesUntil is the output after which a command that keeps running is interrupted.
	servesUntil string
}

func (r commandRow) runs(command string) bool { return strings.HasPrefix(r.line+" ", command+" ") }

func TestEveryCommandHasAFaultRow(t *testing.T) {
	t.Parallel()
	rows := slices.Concat(slices.Collect(maps.Values(serverCommands))...)
	exempt := slices.Concat(slices.Collect(maps.Values(withoutFaultRow))...)
	for _, command := range commandModel().Leaves(false) {
		name := command.Path()
		i := slices.IndexFunc(rows, func(r commandRow) bool { return r.runs(name) })
		switch {
		case i < 0 && (HasFlag(command, "endpoint") || !slices.Contains(exempt, name)):
			t.Errorf("kmsd %s needs a row in serverCommands or, if it calls no API, a reason in withoutFaultRow", name)
		case i >= 0 && Destructive.MatchString(name) && rows[i].result == nil:
			t.Errorf("the row of kmsd %s needs a result", name)
		}
	}
}

func TestCommandsReportOnlyRealSuccess(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	for group, rows := range serverCommands {
		t.Run(group, func(t *testing.T) {
			t.Parallel()
			if group == realTimeGroup {
				newFaultSite(newMachine(t)).testRows(rows)
				return
			}
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Second) }) // until the clients see that their connections are closed
				newFaultSite(newSimulatedMachine(t)).testRows(rows)
			})
		})
	}
}

func (s *faultSite) testRows(rows []commandRow) {
	for _, row := range rows {
		s.prepare(row)
		s.testOtherServer(row, "text/html", "<html>Back soon</html>")
		s.testOtherServer(row, "application/json", "{}")
		calls := s.testFirstEndpointDown(row)
		if row.result == nil {
			if writes := slices.DeleteFunc(calls, func(c proxiedCall) bool { return !c.writes() }); len(writes) > 1 {
				s.t.Errorf("%s writes %d times, so its row needs a result", row.line, len(writes))
			}
			continue
		}
		for i, call := range calls {
			isOneOfMany := row.runs("key") && call.name == "POST /v1/access/who"
			if isOneOfMany && i%8 != 0 { // a key's description asks dozens of these, eight at a time
				continue
			}
			s.testFault(row, denyCall, i, call)
			s.testFault(row, loseResponses, i, call)
			if call.writes() {
				s.testFault(row, failCall, i, call)
			}
			if call.effect == transport.DeduplicatedWrite {
				s.testFault(row, loseResponse, i, call)
			}
		}
	}
}

// testOtherServer runs a command against a web server that answers everything with status 200.
func (s *faultSite) testOtherServer(row commandRow, mediaType, page string) {
	var called atomic.Bool
	website := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		called.Store(true)
		time.Sleep(100 * time.Millisecond) // so that a command that keeps calling soon reaches its timeout
		w.Header().Set("Content-Type", mediaType)
		fmt.Fprint(w, page)
	})
	endpoints := s.serveHTTP("127.0.0.1:0", website)
	if strings.Contains(row.line, "$SOCKETDIR") {
		s.vars["SOCKETDIR"] = s.t.TempDir()
		s.serveHTTP(s.expand("$SOCKETDIR/admin.sock"), website)
	}
	if !s.simulated() { // a refusal ends the call before it waits for another round
		s.proxy.arm(s.target, denyCall, 0)
		endpoints += "," + s.proxyURL
	}
	if output, succeeded := s.command(row, endpoints); succeeded || !called.Load() {
		s.t.Errorf("%s, against %s: success is %t, and called is %t:\n%s", row.line, page, succeeded, called.Load(), output)
	}
}

// testFirstEndpointDown returns the calls of a successful run.
func (s *faultSite) testFirstEndpointDown(row commandRow) []proxiedCall {
	endpoints := "http://" + s.freeAddr() + "," + s.proxyURL
	if row.noFailover != "" {
		s.vars["SOCKETDIR"] = s.t.TempDir()
		if output, succeeded := s.command(row, endpoints); succeeded || !strings.Contains(output, row.noFailover) {
			s.t.Errorf("%s does not say why it cannot fail over:\n%s", row.line, output)
		}
		if strings.Contains(row.line, "$SOCKETDIR") {
			return nil
		}
		endpoints = s.proxyURL
	}
	calls, succeeded := s.attempt(row, endpoints, "", 0)
	if !succeeded || len(calls) == 0 || (row.result != nil && !row.result(s)) {
		s.t.Errorf("%s does not reach its result with the first endpoint down:\n%s", row.line, s.vars["OUTPUT"])
		return nil
	}
	return calls
}

// attempt runs a command whose result does not hold yet.
func (s *faultSite) attempt(row commandRow, endpoints string, f fault, at int) (calls []proxiedCall, succeeded bool) {
	if row.result != nil && row.result(s) {
		s.t.Errorf("%s: the result holds before the command runs", row.line)
	}
	s.proxy.arm(s.target, f, at)
	s.vars["OUTPUT"], succeeded = s.command(row, endpoints)
	return s.proxy.arm(s.target, "", 0), succeeded
}

// testFault spoils one call. The command must reach its result, or else say what it has done, and reach
// the result when it is repeated.
func (s *faultSite) testFault(row commandRow, f fault, at int, planned proxiedCall) {
	if !s.untouched {
		s.prepare(row)
	}
	calls, succeeded := s.attempt(row, s.proxyURL, f, at)
	if at >= len(calls) { // a command that waits may need fewer reads than in its first run
		if planned.writes() || !succeeded || !row.result(s) {
			s.t.Errorf("%s has made no call %d:\n%s", row.line, at, s.vars["OUTPUT"])
		}
		s.untouched = false
		return
	}
	call, output := calls[at], s.vars["OUTPUT"]
	fail := func(problem string) {
		s.t.Errorf("%s, call %d (%s) %s: %s:\n%s", row.line, at, call.name, f, problem, s.vars["OUTPUT"])
	}
	unknown := call.writes() && f != denyCall
	wrote := slices.ContainsFunc(calls, func(c proxiedCall) bool { return c.changes() && c.succeeded })
	reached := row.result(s)
	s.untouched = !succeeded && !reached && !call.writes() && !slices.ContainsFunc(calls, proxiedCall.changes)
	switch {
	case unknown && call.changes() && call.effect == transport.Write && slices.ContainsFunc(calls[at+1:], call.repeats):
		fail("it repeats a write whose outcome is unknown")
	case succeeded && !reached:
		fail("it reports success without its result")
	case succeeded:
	case f == loseResponse:
		fail("it does not repeat a deduplicated write")
	case output == "":
		fail("it fails silently")
	case unknown && !strings.Contains(output, "it is not known whether"):
		fail("it does not say that the outcome is unknown")
	case wrote && (row.partial == "" || !regexp.MustCompile(row.partial).MatchString(output)):
		fail("it does not say what it has done")
	case !reached && !s.untouched:
		if _, succeeded := s.attempt(row, s.proxyURL, "", 0); !succeeded || !row.result(s) {
			fail("repeating it does not reach the result")
		}
	}
}

func TestKMIPCreationResumesOnlyTheSameClient(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFaultSite(newSimulatedMachine(t))
		s.do(stepKey)
		const createClient = 3 // after DescribeKey, CreateRole and PutRolePolicy
		s.attempt(commandRow{line: stepKMIP}, s.proxyURL, loseResponses, createClient)
		for _, c := range [][2]string{
			{strings.Replace(stepKMIP, "$N", "other", 1), "name another directory"},
			{strings.Replace(stepKMIP, "$DIR/client", "$DIR/other", 1), "EntityAlreadyExists"},
			{strings.Replace(stepKMIP, "--key shop", "--key $N", 1), "exists with other settings"},
			{stepKMIP + " --group other", "exists with other settings"},
			{stepKMIP + " --role other", "exists with other settings"},
			{stepKMIP + " --product ceph-rgw", "exists with other settings"},
			{stepKMIP, "Created the KMIP client"},
			{stepKMIP, "name another directory"},
		} {
			if output, _ := s.command(commandRow{line: c[0]}, s.proxyURL); !strings.Contains(output, c[1]) {
				t.Errorf("%s: got %s, want %q", c[0], output, c[1])
			}
		}
	})
}
