package server_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

const threeYears = 3 * 365 * day

// A datedCluster has one of each thing that time destroys.
type datedCluster struct {
	*testcluster.Cluster
	t                 *testing.T
	deleted, imported string // key IDs
}

func runDated(t *testing.T, o testcluster.Options, test func(*testing.T, *datedCluster)) {
	t.Parallel()
	o.AdjustPipeline = func(cfg *service.Config) { cfg.DuePoll = time.Second }
	testcluster.Run(t, o, func(t *testing.T, cluster *testcluster.Cluster) {
		c := &datedCluster{Cluster: cluster, t: t, deleted: cluster.NewKey(0)}
		c.Must(0, "ScheduleKeyDeletion", obj{"KeyId": c.deleted, "PendingWindowInDays": 30})
		c.imported = c.importKey()
		c.must("secretsmanager", "CreateSecret", obj{"Name": "deleted"})
		c.must("secretsmanager", "DeleteSecret", obj{"SecretId": "deleted"})
		c.must("ssm", "PutParameter", obj{"Name": "expiring", "Type": "String", "Value": "v", "Tier": "Advanced", "Policies": fmt.Sprintf(
			`[{"Type":"Expiration","Version":"1.0","Attributes":{"Timestamp":%q}}]`, time.Now().Add(270*day).UTC().Format(time.RFC3339))})
		test(t, c)
	})
}

func (c *datedCluster) must(service, op string, body obj) obj {
	c.t.Helper()
	return mustIn(c.t, c.Cluster, service, op, body)
}

func mustIn(t *testing.T, c *testcluster.Cluster, service, op string, body obj) obj {
	t.Helper()
	out, refusal := c.DoIn(c.Leader(), testkit.Root, service, op, body)
	if refusal != nil {
		t.Fatalf("%s: %v", op, refusal)
	}
	return out
}

// elapse makes all clocks jump ahead, and accepts the jump as an operator would.
func elapse(t *testing.T, c *testcluster.Cluster, d time.Duration) {
	t.Helper()
	c.Advance(d)
	time.Sleep(time.Second)
	mustIn(t, c, "kmsd", "ResumeDue", obj{})
}

func (c *datedCluster) importKey() string {
	c.t.Helper()
	id := c.must("kms", "CreateKey", obj{"Origin": "EXTERNAL"})["KeyMetadata"].(obj)["KeyId"].(string)
	p := c.must("kms", "GetParametersForImport", obj{"KeyId": id, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"})
	der, _ := base64.StdEncoding.DecodeString(p["PublicKey"].(string))
	public, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		c.t.Fatal(err)
	}
	wrapped, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), make([]byte, 32), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	c.must("kms", "ImportKeyMaterial", obj{
		"KeyId": id, "ImportToken": p["ImportToken"], "EncryptedKeyMaterial": wrapped, "ValidTo": time.Now().Add(300 * day).Unix(),
	})
	return id
}

func (c *datedCluster) stopAll() {
	for i := range c.Nodes {
		c.Stop(i)
	}
}

// restart stops all nodes, moves their clocks and starts them again.
func (c *datedCluster) restart(jump time.Duration) {
	c.stopAll()
	c.Advance(jump)
	for i := range c.Nodes {
		c.Start(i)
	}
	c.Ready()
}

// want lets the scheduler run. It then checks how many of the four things are left, whether the imported
// key works, and which command the status recommends.
func (c *datedCluster) want(left int, usable bool, fix string) {
	c.t.Helper()
	if len(c.Nodes) == 1 {
		synctest.Wait() // until the leader has noted when its term began
		c.Nodes[0].Clock.AddUptime(10 * time.Minute)
	}
	time.Sleep(4 * time.Second)
	lead := c.Leader()
	state := c.View(lead).Snapshot()
	got := state.Secrets() + state.Parameters()
	for id, intact := range map[string]awstypes.KeyState{c.deleted: awstypes.PendingDeletion, c.imported: awstypes.Enabled} {
		if stateOf(c.Cluster, lead, id) == intact {
			got++
		}
	}
	if _, refusal := c.Do(lead, "Encrypt", obj{"KeyId": c.imported, "Plaintext": []byte("x")}); got != left || (refusal == nil) != usable {
		c.t.Fatalf("%d things are left, want %d; Encrypt: %v", got, left, refusal)
	}
	fixes := fmt.Sprint(c.must("kmsd", "GetStatus", obj{})["fixes"])
	for _, command := range []string{"kmsd resume", "kmsd repair-time"} {
		if strings.Contains(fixes, command) != (command == fix) {
			c.t.Fatalf("the status has %s, want %q", fixes, fix)
		}
	}
}

func (c *datedCluster) wantParameter(served bool) {
	c.t.Helper()
	for op, body := range map[string]obj{
		"GetParameter": {"Name": "expiring"}, "GetParameterHistory": {"Name": "expiring"},
		"GetParameters": {"Names": []string{"expiring"}}, "GetParametersByPath": {"Path": "/"},
	} {
		if out, refusal := c.DoIn(0, testkit.Root, "ssm", op, body); strings.Contains(fmt.Sprint(out), "Value:v") != served {
			c.t.Errorf("%s: got %v, %v", op, out, refusal)
		}
	}
}

func (c *datedCluster) wantTrueTime() {
	c.t.Helper()
	if ahead := time.Until(time.UnixMilli(c.View(c.Leader()).Time())); ahead.Abs() > time.Hour {
		c.t.Fatalf("the cluster's time is %v ahead", ahead)
	}
}

// scheduleDeletion returns a function that checks that a new key is deleted in a week by the true clock.
func (c *datedCluster) scheduleDeletion() (check func()) {
	id := c.NewKey(c.Leader())
	c.must("kms", "ScheduleKeyDeletion", obj{"KeyId": id, "PendingWindowInDays": 7})
	asked := time.Now()
	return func() {
		c.t.Helper()
		key, _ := c.View(c.Leader()).Key(testkit.Region, id)
		if window := time.UnixMilli(key.DeletionDate).Sub(asked); window < 7*day-time.Second || window > 7*day+time.Hour {
			c.t.Fatalf("the key is deleted after %v", window)
		}
	}
}

func TestOneWrongClockAtAColdStart(t *testing.T) {
	sweep.Long(t)
	runDated(t, testcluster.Options{}, func(t *testing.T, c *datedCluster) {
		for _, skew := range []time.Duration{threeYears, 20 * time.Hour, -threeYears} {
			wrong := c.Leader()
			right, late := (wrong+1)%3, (wrong+2)%3
			c.Stop(right)
			c.NewKey(wrong) // the other node's log is now too short for it to be elected
			c.stopAll()
			c.Nodes[wrong].Clock.SetSkew(skew)
			c.Start(wrong)
			c.Start(right)
			c.NewKey(right)
			c.wantTrueTime()
			c.Until("the correct clock leads", func() bool { return c.Leader() == right })
			c.scheduleDeletion()()
			c.Nodes[wrong].Clock.SetSkew(0)
			c.Start(late)
			c.want(4, true, "")
		}
		c.importKey()
	})
}

func TestAllClocksJump(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	jumps := map[string]func(*datedCluster, time.Duration){"running": (*datedCluster).Advance, "restart": (*datedCluster).restart}
	for name, jump := range jumps {
		for _, size := range []int{1, 3} {
			t.Run(fmt.Sprint(name, size), func(t *testing.T) {
				runDated(t, testcluster.Options{Size: size}, func(t *testing.T, c *datedCluster) {
					jump(c, threeYears)
					c.want(4, false, "kmsd resume")
					c.wantParameter(false)
					inAWeek := c.scheduleDeletion()
					c.restart(0)
					c.want(4, false, "kmsd resume")
					if _, refusal := c.DoIn(0, testkit.Root, "kmsd", "RepairTime", obj{}); refusal == nil {
						t.Fatal("RepairTime has accepted the jump")
					}
					c.wantTrueTime()

					jump(c, -threeYears)
					c.want(4, true, "kmsd repair-time")
					c.must("kmsd", "RepairTime", obj{})
					c.want(4, true, "")
					c.wantParameter(true)
					inAWeek()

					jump(c, threeYears)
					c.want(4, false, "kmsd resume")
					due := c.must("kmsd", "GetStatus", obj{})["suspended"].(obj)
					if len(due["overdue"].([]any)) < 3 || len(due["overdueValues"].([]any)) != 2 {
						t.Errorf("the preview is %v", due)
					}
					if _, refusal := c.DoIn(0, testkit.Root, "kmsd", "ResumeDue", obj{"previewed": time.Now().UnixMilli()}); refusal == nil {
						t.Fatal("ResumeDue has accepted a time that was not previewed")
					}
					c.must("kmsd", "ResumeDue", obj{})
					c.want(0, false, "")
					c.CheckDigests()
				})
			})
		}
	}
}

func TestPreviewCountsWhatItOmits(t *testing.T) {
	runDated(t, testcluster.Options{Size: 1}, func(t *testing.T, c *datedCluster) {
		for range 102 {
			c.scheduleDeletion()
		}
		c.Advance(10 * day)
		due := c.must("kmsd", "GetStatus", obj{})["suspended"].(obj)
		if len(due["overdue"].([]any)) != 100 || fmt.Sprint(due["omitted"]) != "map[DeleteKey:2]" {
			t.Errorf("the preview is %v", due)
		}
	})
}

func TestSmallJumpsAddUp(t *testing.T) {
	runDated(t, testcluster.Options{Size: 1}, func(t *testing.T, c *datedCluster) {
		c.restart(20 * time.Hour)
		c.want(4, true, "")
		c.restart(20 * time.Hour)
		c.want(4, true, "kmsd resume")
	})
}

func TestIdleClusterSeesNoJump(t *testing.T) {
	runDated(t, testcluster.Options{Size: 1}, func(t *testing.T, c *datedCluster) {
		c.Advance(31 * day)
		c.Nodes[0].Clock.AddUptime(31 * day)
		c.want(2, true, "")
		c.Advance(31 * day)
		c.Nodes[0].Clock.AddUptime(31 * day)
		time.Sleep(time.Minute)
		c.restart(0)
		c.want(2, true, "")
	})
}

func TestClocksBehindShortenNoWindow(t *testing.T) {
	runDated(t, testcluster.Options{Size: 1}, func(t *testing.T, c *datedCluster) {
		c.restart(-threeYears)
		c.must("secretsmanager", "RestoreSecret", obj{"SecretId": "deleted"})
		c.must("secretsmanager", "DeleteSecret", obj{"SecretId": "deleted"})
		c.restart(threeYears)
		c.want(4, true, "")
	})
}

func TestClocksBehindForDays(t *testing.T) {
	runDated(t, testcluster.Options{Size: 1}, func(t *testing.T, c *datedCluster) {
		c.restart(-threeYears)
		c.want(4, true, "kmsd repair-time")
		time.Sleep(time.Minute)
		c.must("kms", "CancelKeyDeletion", obj{"KeyId": c.deleted})
		c.must("kms", "ScheduleKeyDeletion", obj{"KeyId": c.deleted, "PendingWindowInDays": 7})
		c.restart(threeYears)
		c.want(4, true, "kmsd resume")
		elapse(t, c.Cluster, 8*day) // for which the clocks had been behind when the deletion was scheduled
		c.want(4, true, "")
	})
}

func TestRepairByASlowClockShortensNoWindow(t *testing.T) {
	runDated(t, testcluster.Options{Size: 1}, func(t *testing.T, c *datedCluster) {
		c.restart(-40 * day)
		c.must("kmsd", "RepairTime", obj{})
		c.restart(40 * day)
		c.want(4, true, "kmsd resume")
		preview := c.must("kmsd", "GetStatus", obj{})["suspended"].(obj)
		if preview["restartsDeletions"] != true || strings.Contains(fmt.Sprint(preview), ":Delete") {
			t.Errorf("the preview is %v", preview)
		}
		c.must("kmsd", "ResumeDue", obj{})
		c.want(4, true, "")
		elapse(t, c.Cluster, 31*day)
		c.want(2, true, "")
	})
}

// Before cluster version 10, any leader's clock could move the state's time.
func TestRepairOfATimeThatIsAhead(t *testing.T) {
	sweep.Long(t)
	unchecked := true
	o := testcluster.Options{AdjustNode: func(cfg *server.Config) { cfg.Host.TrustDates = unchecked }}
	runDated(t, o, func(t *testing.T, c *datedCluster) {
		ahead, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: time.Now().Add(threeYears).UnixMilli()}, fsm.PruneAudit{})
		if err == nil {
			_, _, err = c.Nodes[c.Leader()].Propose(t.Context(), ahead)
		}
		if err != nil {
			t.Fatal(err)
		}
		inAWeek := c.scheduleDeletion()
		c.must("kmsd", "CreateAccount", obj{}) // which is notified of the repair
		unchecked = false
		c.restart(400 * day) // a jump that the state's time cannot reveal
		c.want(4, false, "kmsd repair-time")
		c.restart(-400 * day)
		changes := fmt.Sprint(c.must("kmsd", "PreviewTimeRepair", obj{})["changes"])
		if !strings.Contains(changes, c.imported) || strings.Count(changes, "DeleteKey") != 1 {
			t.Errorf("the preview is %s", changes)
		}

		// One of two clocks is no majority.
		lead := c.Leader()
		c.Stop((lead + 1) % 3)
		time.Sleep(time.Minute)
		c.Nodes[lead].Clock.SetSkew(-10 * day)
		if _, refusal := c.DoIn(lead, testkit.Root, "kmsd", "RepairTime", obj{}); refusal == nil {
			t.Fatal("one clock has set the time back")
		}
		c.Nodes[lead].Clock.SetSkew(0)
		c.must("kmsd", "RepairTime", obj{})
		c.restart(0)
		c.want(4, true, "")
		inAWeek()
		c.importKey()
		c.CheckDigests()
		if records := fmt.Sprint(c.Events("RepairTime")); !strings.Contains(records, "clusterTime") {
			t.Errorf("the audit records are %s", records)
		}
	})
}
