package server_test

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/canary"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	newPassword  = "EXAMPLE-password-from-the-endpoint"
	signingKey   = "EXAMPLE-signing-key-0123456789abcdef"
	dbFunction   = "arn:aws:lambda:us-east-1:" + testkit.Account + ":function:db"
	otherBuiltIn = "arn:aws:lambda:us-east-1:" + testkit.OtherAccount + ":function:kmsd-random-password"
)

func versionID(n int) string { return fmt.Sprintf("EXAMPLE-version-%016d", n) }

// rotateRequest asks for a secret's second version.
func rotateRequest(name, function string) obj {
	return obj{"SecretId": name, "RotationLambdaARN": function, "ClientRequestToken": versionID(2)}
}

type event struct{ SecretId, ClientRequestToken, Step string }

// rotator is a cluster of three nodes with an endpoint, in virtual time.
type rotator struct {
	*testcluster.Cluster
	t       *testing.T
	network *memnet.Network
	roots   string

	mu     sync.Mutex // guards the rest
	events []event
	// fault, if set, runs before a step, and reports whether it has answered instead.
	fault func(event, http.ResponseWriter, *http.Request) bool
}

func withRotator(t *testing.T, test func(*testing.T, *rotator)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rotator{t: t, network: memnet.New(1)}
		l, err := r.network.Machine(9).Listen("127.0.0.1:8443")
		log, logErr := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil || logErr != nil {
			t.Fatal(err, logErr)
		}
		t.Cleanup(func() { _ = log.Close() })
		endpoint := fakeproxy.StartOn(t, l)
		endpoint.Set(r.serve)
		r.Cluster = testcluster.Start(t, testcluster.Options{Network: r.network, AdjustNode: func(cfg *server.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}})
		r.roots = endpoint.Route().Roots
		r.allow(testkit.Account)
		test(t, r)
		r.CheckDigests()
		for _, dir := range []string{filepath.Dir(log.Name()), r.Nodes[0].AuditDir, r.Nodes[1].AuditDir, r.Nodes[2].AuditDir} {
			found, files, err := canary.SearchFiles(dir, func(path string) bool { return !strings.Contains(path, "index") },
				canary.Canary{Name: "password", Secret: []byte(newPassword)}, canary.Canary{Name: "key", Secret: []byte(signingKey)})
			if len(found) > 0 || files == 0 || err != nil {
				t.Errorf("%d files in %s: %v, %v", files, dir, found, err)
			}
		}
	})
}

// serve is a rotation function whose every response contains the password.
func (r *rotator) serve(w http.ResponseWriter, request *http.Request) {
	var e event
	body, _ := io.ReadAll(request.Body)
	_ = json.Unmarshal(body, &e)
	r.mu.Lock()
	r.events = append(r.events, e)
	fault := r.fault
	r.mu.Unlock()
	defer fmt.Fprint(w, newPassword)
	switch {
	case fault != nil && fault(e, w, request):
	case e.Step == "createSecret":
		r.call("PutSecretValue", obj{
			"SecretId": e.SecretId, "ClientRequestToken": e.ClientRequestToken, "SecretString": newPassword, "VersionStages": []string{"AWSPENDING"},
		})
	case e.Step == "finishSecret":
		r.call("UpdateSecretVersionStage", obj{
			"SecretId": e.SecretId, "VersionStage": "AWSCURRENT", "MoveToVersionId": e.ClientRequestToken, "RemoveFromVersionId": versionID(1),
		})
	}
}

func (r *rotator) setFault(fault func(event, http.ResponseWriter, *http.Request) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault = fault
}

// hangAt makes a step wait until its connection is closed.
func (r *rotator) hangAt(step string) {
	r.setFault(func(e event, _ http.ResponseWriter, request *http.Request) bool {
		if e.Step == step {
			<-request.Context().Done()
		}
		return e.Step == step
	})
}

// wantSteps waits for the steps that the endpoint has received so far, and checks that no more follow.
func (r *rotator) wantSteps(want string) {
	r.t.Helper()
	steps := func() (names []string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, e := range r.events {
			names = append(names, strings.TrimSuffix(e.Step, "Secret"))
		}
		return names
	}
	r.Until(want, func() bool { return len(steps()) >= len(strings.Fields(want)) })
	time.Sleep(2 * time.Second)
	if got := steps(); !slices.Equal(got, strings.Fields(want)) {
		r.t.Fatalf("got the steps %v, want %s", got, want)
	}
}

func (r *rotator) callAs(who testkit.Caller, service, op string, body obj) obj {
	r.t.Helper()
	out, refusal := r.DoIn(r.Leader(), who, service, op, body)
	if refusal != nil {
		r.t.Errorf("%s: %v", op, refusal)
	}
	return out
}

func (r *rotator) call(op string, body obj) obj {
	return r.callAs(testkit.Root, "secretsmanager", op, body)
}

func (r *rotator) allow(account string) {
	function := obj{"arn": dbFunction, "url": "https://127.0.0.1:8443/db", "accounts": []string{account}, "key": signingKey, "roots": r.roots}
	r.callAs(testkit.Root, admin.ServiceName, "SetConfig", obj{"rotationFunctions": []obj{function}})
}

func (r *rotator) rotate(name, function string) {
	r.call("CreateSecret", obj{"Name": name, "SecretString": "value 1", "ClientRequestToken": versionID(1)})
	request := rotateRequest(name, function)
	request["RotationRules"] = obj{"AutomaticallyAfterDays": 30}
	r.call("RotateSecret", request)
}

// await waits for a service event that contains a text.
func (r *rotator) await(name, text string) {
	r.t.Helper()
	r.Until(name+" with "+text, func() bool {
		time.Sleep(time.Second)
		events, err := json.Marshal(r.Events(name))
		check(r.t, err)
		return strings.Contains(string(events), text)
	})
}

func (r *rotator) wantFailing(n int) {
	r.t.Helper()
	for _, i := range r.Running() {
		r.wantSample(i, fmt.Sprint("kmsd_cluster_failing_secret_rotations ", n))
	}
}

// The old leader is cut off from its peers, but still reaches the endpoint.
func TestSecretRotationSurvivesLeaderChange(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		release := make(chan struct{})
		r.setFault(func(e event, _ http.ResponseWriter, _ *http.Request) bool {
			if e.Step == "setSecret" {
				<-release
			}
			return false
		})
		r.rotate("db", dbFunction)
		r.wantSteps("create set")
		old := r.Leader()
		for _, peer := range []int{(old + 1) % 3, (old + 2) % 3} {
			r.network.Cut(memnet.Route{From: old, To: peer}, memnet.Route{From: peer, To: old})
		}
		r.Until("another node leads", func() bool { return r.Leader() != old })
		r.call("RotateSecret", rotateRequest("db", dbFunction)) // asks for a retry at once
		r.Advance(3 * time.Minute)
		r.wantSteps("create set")
		close(release)
		r.wantSteps("create set")
		r.Advance(2 * time.Minute)
		r.wantSteps("create set create set test finish")
		r.await("RotationSucceeded", versionID(2))
		r.network.Heal()
		if got := r.call("GetSecretValue", obj{"SecretId": "db"}); got["SecretString"] != newPassword || got["VersionId"] != versionID(2) {
			t.Errorf("got %v", got)
		}
	})
}

func TestRotationEndpointFailures(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		finishWith := func(status int) {
			r.setFault(func(e event, w http.ResponseWriter, _ *http.Request) bool {
				if e.Step == "finishSecret" {
					w.WriteHeader(status)
				}
				return e.Step == "finishSecret"
			})
		}
		const attempt = "create set test finish "
		finishWith(http.StatusInternalServerError)
		r.rotate("db", dbFunction)
		r.await("RotationFailed", "finishSecret: the endpoint returned HTTP status 500")
		r.wantSteps(attempt)
		r.wantFailing(1)

		finishWith(http.StatusOK)
		r.Advance(time.Minute)
		r.await("RotationFailed", "did not move AWSCURRENT")

		r.allow(testkit.OtherAccount)
		r.Advance(2 * time.Minute)
		r.await("RotationFailed", "does not list the function for this account")
		r.wantSteps(attempt + attempt)

		r.allow(testkit.Account)
		r.setFault(nil)
		r.StopAbruptly(r.Leader())
		r.Advance(4 * time.Minute)
		r.await("RotationSucceeded", versionID(2))
		r.wantSteps(attempt + attempt + attempt)
		r.wantFailing(0)
	})
}

func TestCancelRotationDuringAStep(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		r.setFault(func(e event, _ http.ResponseWriter, _ *http.Request) bool {
			if e.Step == "setSecret" {
				r.call("CancelRotateSecret", obj{"SecretId": "db"})
			}
			return false
		})
		r.rotate("db", dbFunction)
		r.await("RotationAbandoned", versionID(2))
		r.Advance(31 * 24 * time.Hour)
		r.wantSteps("create set")
	})
}

func TestHangingEndpointDelaysNoOtherWork(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		r.hangAt("createSecret")
		for n := range 5 {
			r.rotate(fmt.Sprint("db", n), dbFunction)
		}
		r.wantSteps("create create create create")

		second := r.callAs(testkit.Root, admin.ServiceName, "CreateAccount", obj{"accountId": testkit.OtherAccount})
		who := testkit.Caller{AccessKey: second["accessKeyId"].(string), Region: testkit.Region}
		r.callAs(who, "secretsmanager", "CreateSecret", obj{"Name": "token"})
		r.callAs(who, "secretsmanager", "RotateSecret", rotateRequest("token", otherBuiltIn))
		r.await("RotationSucceeded", "token")
		key := r.NewKey(0)
		r.Must(0, "RotateKeyOnDemand", obj{"KeyId": key})
		r.await("RotateKey", key)
		r.wantSteps("create create create create")

		r.await("RotationFailed", "createSecret: the endpoint did not respond in time")
		r.wantSteps("create create create create create")
		r.Advance(2 * time.Minute) // past the backoff, but the endpoint may still be working
		r.wantSteps("create create create create create")
		if s, _ := r.View(0).Secret(testkit.Account, testkit.Region, "db0"); s.Holder(fsm.StagePending) != versionID(2) {
			t.Errorf("the labels are %v", s.Stages)
		}
	})
}
