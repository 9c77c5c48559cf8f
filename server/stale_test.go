package server_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

// An outage is a cluster with a key, whose leader is about to be cut off.
type outage struct {
	*testcluster.Cluster
	t       *testing.T
	network *memnet.Network
	alone   int
	key     string
}

func runOutage(t *testing.T, limit time.Duration, test func(o *outage)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := &outage{t: t, network: memnet.New(1)}
		o.Cluster = testcluster.Start(t, testcluster.Options{Network: o.network})
		o.Apply(fsm.SetConfig{StaleReads: new(limit.Milliseconds())})
		o.alone, o.key = o.Leader(), o.NewKey(0)
		time.Sleep(2 * time.Second)
		test(o)
	})
}

func (o *outage) node() *testcluster.Node { return o.Nodes[o.alone] }
func (o *outage) other() int              { return (o.alone + 1) % 3 }
func (o *outage) cut()                    { o.network.Cut(memnet.Around(o.alone)...) }

func (o *outage) restart() {
	o.StopAbruptly(o.alone)
	o.Start(o.alone)
}

// after checks whether the node serves after some time.
func (o *outage) after(d time.Duration, serves bool) {
	o.t.Helper()
	time.Sleep(d)
	if err := o.Try(o.alone, "DescribeKey", obj{"KeyId": o.key}); (err == nil) != serves {
		o.t.Fatalf("after %v: got %v, want serving to be %v", d, err, serves)
	}
}

func (o *outage) wantEvents(account, want string) {
	o.t.Helper()
	var states []any
	for _, e := range o.Events("StaleReads") {
		if e["recipientAccountId"] == account {
			states = append(states, e["serviceEventDetails"].(obj)["state"])
		}
	}
	if got := fmt.Sprint(states); got != want {
		o.t.Errorf("account %s has the events %s, want %s", account, got, want)
	}
}

func (o *outage) start(d time.Duration, accepted bool) {
	o.t.Helper()
	if err := o.node().StartStaleReads(o.t.Context(), d); (err == nil) != accepted {
		o.t.Fatalf("starting stale reads: %v", err)
	}
}

// status calls GetStatus on the node's admin socket.
func (o *outage) status() (out admin.GetStatusResponse) {
	o.t.Helper()
	response, err := o.node().Service.OpenLocal(o.t.Context()).Do(o.t.Context(), &service.Call{
		Service: admin.ServiceName, Operation: "GetStatus", Region: testkit.Region, RequestID: service.NewUUID(),
		Principal: awstypes.Principal{Type: awstypes.PrincipalLocalOperator, Account: testkit.Account},
	})
	check(o.t, err)
	check(o.t, json.Unmarshal(response, &out))
	return out
}

// wantObstacle checks the status's reason for serving no stale reads, and its fix.
func (o *outage) wantObstacle(reason, fix string) {
	o.t.Helper()
	status := o.status()
	if !slices.ContainsFunc(status.Fixes, func(f admin.Fix) bool {
		return strings.Contains(f.Warning, "serves no stale reads because "+reason) && strings.Contains(f.Command, fix)
	}) {
		o.t.Errorf("got %q, want the reason %q with the fix %q", status.Fixes, reason, fix)
	}
}

const untilStale = 12 * time.Second

func TestStaleReadsEndAtTheirDeadline(t *testing.T) {
	sweep.Long(t)
	runOutage(t, time.Minute, func(o *outage) {
		o.cut()
		o.after(3*time.Second, false)
		o.after(8*time.Second, true)
		made, _ := o.DoIn(o.other(), testkit.Root, "kmsd", "CreateAccount", obj{})
		o.restart()
		o.after(untilStale, true)
		o.after(37*time.Second, false)
		o.restart()
		o.after(untilStale, false)
		o.wantObstacle("they have expired", "stale-reads start")
		o.network.Heal()
		o.after(untilStale, true)
		o.wantEvents(testkit.Account, "[stale stale expired current]")
		o.wantEvents(made["accountId"].(string), "[current]")
	})
}

func TestSettingTheClockBackDoesNotExtendStaleReads(t *testing.T) {
	runOutage(t, time.Minute, func(o *outage) {
		o.cut()
		o.after(untilStale, true)
		o.node().Clock.SetSkew(-time.Hour)
		o.after(40*time.Second, true)
		o.after(10*time.Second, false)
	})
}

func TestStaleReadsByCommand(t *testing.T) {
	runOutage(t, 0, func(o *outage) {
		o.cut()
		o.restart()
		o.after(untilStale, false)
		o.wantObstacle("the setting stale-reads is off", "stale-reads start")
		o.start(time.Hour, true)
		o.after(0, true)
		o.restart()
		o.after(untilStale, true)
		o.Advance(time.Hour)
		o.after(0, false)
		o.start(72*time.Hour, true)
		o.after(0, true)
		o.Advance(71 * time.Hour)
		o.after(0, false)
		o.wantObstacle("its state is more than 72 hours old", "kmsd doctor")
		o.start(time.Hour, false)
	})
}

func TestAccountsLearnOfAnExtension(t *testing.T) {
	runOutage(t, time.Minute, func(o *outage) {
		o.cut()
		o.after(untilStale, true)
		o.start(time.Hour, true)
		o.after(time.Minute, true)
		o.wantEvents(testkit.Account, "[stale stale]")
	})
}

func TestStopOverridesTheSettingUntilContact(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		o.cut()
		o.after(untilStale, true)
		if err := o.node().StopStaleReads(o.t.Context()); err != nil {
			o.t.Fatal(err)
		}
		o.after(0, false)
		o.wantObstacle("they were stopped", "stale-reads start")
		o.restart()
		o.after(untilStale, false)
		o.network.Heal()
		o.after(untilStale, true)
		o.cut()
		o.after(untilStale, true)
	})
}

func TestStaleReadsNeedTheClockAndTheFile(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		o.cut()
		for _, skew := range []time.Duration{-8 * time.Second, -day, 3 * 365 * day} {
			o.Stop(o.alone)
			o.node().Clock.SetSkew(skew)
			o.Start(o.alone)
			o.after(untilStale, false)
			o.start(time.Hour, false)
			o.node().Clock.SetSkew(0)
			o.after(time.Second, true)
		}
		o.Stop(o.alone)
		if err := os.Truncate(filepath.Join(o.node().Server.Config().DataDir, "proof.json"), 30); err != nil {
			o.t.Fatal(err)
		}
		o.Start(o.alone)
		o.after(untilStale, false)
		o.start(time.Hour, false)
	})
}

func TestStaleReadsStartAfterOneStartWithAFastClock(t *testing.T) {
	runOutage(t, 4*time.Hour, func(o *outage) {
		startWith := func(skew time.Duration, serves bool) {
			o.Stop(o.alone)
			o.node().Clock.SetSkew(skew)
			o.Start(o.alone)
			o.after(untilStale, serves)
		}
		o.cut()
		proved := time.Now()
		startWith(2*time.Hour, true)
		startWith(-time.Hour, false)
		o.wantObstacle("its clock has gone back", "timedatectl")
		o.start(time.Hour, false)
		startWith(0, false)
		o.wantObstacle("its clock is behind the time that it had", "stale-reads start")
		o.start(time.Hour, true)
		o.after(0, true)
		if got := o.node().StaleStatus().LastCurrent; got.Sub(proved).Abs() > 5*time.Second {
			o.t.Errorf("the state was last current at %v, want %v", got, proved)
		}
		startWith(0, true)
	})
}

func TestAccountsLearnThatARemovedNodeMayServe(t *testing.T) {
	sweep.Long(t)
	for limit, want := range map[time.Duration]string{0: "[]", time.Hour: "[stale removed]"} {
		t.Run(limit.String(), func(t *testing.T) {
			runOutage(t, limit, func(o *outage) {
				o.cut()
				o.after(time.Minute, limit > 0)
				for range 2 {
					if _, err := o.DoIn(o.other(), testkit.Root, "kmsd", "RemoveMember", obj{"memberId": o.node().ID()}); err != nil {
						o.t.Fatal(err)
					}
				}
				var states []string
				for _, e := range o.Events("StaleReads") {
					details := e["serviceEventDetails"].(obj)
					if e["recipientAccountId"] != testkit.Account || details["nodeId"] != o.node().ID() {
						continue
					}
					states = append(states, details["state"].(string))
					until, err := time.Parse(time.RFC3339, details["until"].(string))
					if late := until.Sub(o.node().StaleStatus().Until); err != nil || late < -time.Second || late > time.Minute {
						o.t.Errorf("%v differs from the node's deadline by %v: %v", details, late, err)
					}
				}
				slices.Sort(states)
				slices.Reverse(states)
				if got := fmt.Sprint(states); got != want {
					o.t.Errorf("got the events %s, want %s", got, want)
				}
			})
		})
	}
}

func TestStaleReadsJustAfterTheClockWasCorrected(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		o.alone = o.other()
		o.node().Clock.SetSkew(-5 * day)
		time.Sleep(70 * time.Second)
		o.node().Clock.SetSkew(0)
		time.Sleep(2 * time.Second)
		o.cut()
		o.restart()
		o.after(untilStale, true)
	})
}

func TestStaleReadsWaitForTheirAuditEvent(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		o.node().BeforeAudit(func(r *audit.Record) error {
			if r.ServiceEvent {
				return os.ErrPermission
			}
			return nil
		})
		o.cut()
		o.after(untilStale, false)
		o.node().BeforeAudit(nil)
		o.after(4*time.Second, true)
	})
}

func TestSwitchingOffJustBeforeACrashHolds(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		path := filepath.Join(o.node().Server.Config().DataDir, "proof.json")
		outdated, err := os.ReadFile(path)
		o.Apply(fsm.SetConfig{StaleReads: new(int64)})
		o.cut()
		o.Stop(o.alone)
		if err := errors.Join(err, os.WriteFile(path, outdated, 0o600)); err != nil {
			o.t.Fatal(err)
		}
		o.Start(o.alone)
		o.after(untilStale, false)
	})
}

func TestUncommittedSettingAllowsNothing(t *testing.T) {
	runOutage(t, 0, func(o *outage) {
		cmd, _ := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{}, fsm.SetConfig{StaleReads: new(time.Hour.Milliseconds())})
		o.cut()
		if _, _, err := o.node().Propose(o.t.Context(), cmd); !errors.Is(err, awstypes.ErrOutcomeUnknown) {
			o.t.Fatal(err)
		}
		o.restart()
		o.after(untilStale, false)
	})
}

func TestNothingIsEncryptedUnderAnUncommittedKey(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		o.cut()
		_ = o.Try(o.alone, "CreateKey", obj{})
		o.restart()
		o.after(untilStale, true)
		state := o.node().ServedState()
		for key := range state.EachKey() {
			if err := o.Try(o.alone, "Encrypt", obj{"KeyId": key.ID, "Plaintext": "AA=="}); (err == nil) != (key.ID == o.key) {
				o.t.Errorf("key %s, of which %s is committed: %v", key.ID, o.key, err)
			}
		}
		o.network.Heal()
		o.after(untilStale, true)
		if healed := o.node().ServedState().Keys(); state.Keys() != 2 || healed != 1 {
			o.t.Errorf("the node had %d keys and then %d, want 2 and 1", state.Keys(), healed)
		}
	})
}

func TestMembersShowUntilWhenANodeMayServe(t *testing.T) {
	runOutage(t, time.Hour, func(o *outage) {
		o.alone = o.other()
		o.cut()
		o.after(untilStale, true)
		for _, limit := range []time.Duration{time.Hour, 0} { // the node misses the change
			o.Apply(fsm.SetConfig{StaleReads: new(limit.Milliseconds())})
			members, err := o.Nodes[o.other()].Members(o.t.Context())
			if err != nil {
				o.t.Fatal(err)
			}
			for _, m := range members {
				late := m.StaleUntil.Sub(o.node().StaleStatus().Until)
				if (m.ID == o.node().ID()) != (late >= 0 && late < time.Minute) {
					o.t.Errorf("with the setting %v: %+v", limit, m)
				}
			}
		}
	})
}

func TestAuditRetentionContinuesWhileStale(t *testing.T) {
	runOutage(t, time.Minute, func(o *outage) {
		o.cut()
		for _, stale := range []bool{true, false} {
			if o.after(40*time.Second, stale); o.node().Server.MayDeleteAuditFiles() != stale {
				o.t.Errorf("retention runs: %t, want %t", !stale, stale)
			}
		}
	})
}
