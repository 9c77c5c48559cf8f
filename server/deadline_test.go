package server_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire/admin"
)

const oneDay = 24 * time.Hour

func (r *rotator) ask(i int, op string, out any) {
	r.t.Helper()
	answer, refusal := r.DoIn(i, testkit.Root, admin.ServiceName, op, obj{})
	if refusal != nil {
		r.t.Fatalf("%s: %v", op, refusal)
	}
	text, err := json.Marshal(answer)
	check(r.t, err)
	check(r.t, json.Unmarshal(text, out))
}

// wantAnnounced checks the level at which status and doctor name a resource on every node, and that the
// console's routes agree. The level is "ok" for a notice, and empty if the resource must not be named.
func (r *rotator) wantAnnounced(kind, name, level string) {
	r.t.Helper()
	time.Sleep(2 * time.Second)
	names := func(text string) bool { return strings.Contains(text, name) }
	for _, i := range r.Running() {
		var s admin.GetStatusResponse
		r.ask(i, "GetStatus", &s)
		if slices.ContainsFunc(s.Warnings, names) != (level == "warning") || slices.ContainsFunc(s.Notices, names) != (level == "ok") {
			r.t.Fatalf("node %d: want %s at the level %q, got the warnings %q and notices %q", i, name, level, s.Warnings, s.Notices)
		}
	}
	var probe admin.ProbeClusterResponse
	r.ask(0, "ProbeCluster", &probe)
	var levels string
	for _, n := range probe.Nodes {
		for _, result := range n.Results {
			if result.Check == "deadlines" && names(result.Detail) && !names(result.Text+result.Fix) {
				levels += result.Level
			}
		}
	}
	if levels != strings.Repeat(level, 3) {
		r.t.Errorf("doctor reports %s as %q, want %q on each node", name, levels, level)
	}
	count := 0
	for _, op := range []string{"GetKeyDeadlines", "GetSecretDeadlines", "GetParameterDeadlines"} {
		var out admin.GetDeadlinesResponse
		r.ask(0, op, &out)
		count += out.Counts[kind]
	}
	if (count > 0) != (level != "") {
		r.t.Errorf("the console gets %d deadlines of the kind %s", count, kind)
	}
	r.wantMetric(0, "kmsd_deadlines", kind, float64(count))
}

func (r *rotator) wantMetric(i int, name, kind string, value float64) {
	r.t.Helper()
	r.wantSample(i, fmt.Sprintf("%s{kind=%q} %v", name, kind, value))
}

func (r *rotator) scrape(i int) string {
	r.t.Helper()
	response, err := r.HTTPClient().Get("http://" + r.Nodes[i].Server.Config().MetricsListener.Addr().String() + "/metrics")
	if err != nil {
		r.t.Fatal(err)
	}
	text, _ := io.ReadAll(response.Body)
	_ = response.Body.Close()
	return string(text)
}

func (r *rotator) wantSample(i int, want string) {
	r.t.Helper()
	if !strings.Contains(r.scrape(i), "\n"+want+"\n") {
		r.t.Errorf("node %d lacks the metric %q", i, want)
	}
}

// refuse makes a call that must fail on node 2.
func (r *rotator) refuse(service, op string, body obj) {
	r.t.Helper()
	if _, refusal := r.DoIn(2, testkit.Root, service, op, body); refusal == nil {
		r.t.Fatalf("%s has succeeded", op)
	}
}

func TestKeyDeletionIsAnnounced(t *testing.T) {
	sweep.Long(t)
	withRotator(t, func(t *testing.T, r *rotator) {
		const kind = admin.DeadlineKeyDeletion
		key, unused := r.NewKey(0), r.NewKey(0)
		r.Must(0, "ScheduleKeyDeletion", obj{"KeyId": unused})
		r.wantAnnounced(kind, unused, "")

		r.call("CreateSecret", obj{"Name": "db", "SecretString": "x", "KmsKeyId": key})
		r.callAs(testkit.Root, "ssm", "PutParameter", obj{"Name": "p", "Value": "x", "Type": "SecureString", "KeyId": key})
		r.Must(0, "ScheduleKeyDeletion", obj{"KeyId": key})
		time.Sleep(2 * time.Minute) // nobody asks for the status
		record, _ := r.View(0).Key(testkit.Region, key)
		due := time.UnixMilli(record.DeletionDate)
		r.wantMetric(1, "kmsd_deadline_due_timestamp_seconds", kind, float64(due.Unix()))
		r.wantMetric(1, "kmsd_deadline_scheduled_timestamp_seconds", kind, float64(due.Add(-30*oneDay).Unix()))
		r.wantMetric(2, "kmsd_deadline_refused_calls_total", kind, 0)
		r.wantAnnounced(kind, key, "ok")

		r.refuse("secretsmanager", "GetSecretValue", obj{"SecretId": "db"})
		r.refuse("ssm", "GetParameter", obj{"Name": "p", "WithDecryption": true})
		r.wantMetric(2, "kmsd_deadline_refused_calls_total", kind, 2)
		r.wantAnnounced(kind, key, "warning")
		r.Stop(2)
		r.Start(2)
		r.Ready()
		time.Sleep(5 * time.Second)
		r.wantAnnounced(kind, key, "warning")

		r.Must(0, "CancelKeyDeletion", obj{"KeyId": key})
		r.Must(0, "EnableKey", obj{"KeyId": key})
		r.call("GetSecretValue", obj{"SecretId": "db"})
		r.wantAnnounced(kind, key, "")
	})
}

func TestSecretDeletionIsAnnounced(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		const kind, name = admin.DeadlineSecretDeletion, ":secret:db"
		id := obj{"SecretId": "db"}
		r.call("CreateSecret", obj{"Name": "db", "SecretString": "x"})
		r.call("GetSecretValue", id)
		r.call("DeleteSecret", id)
		time.Sleep(time.Minute)
		r.wantAnnounced(kind, name, "ok")
		r.refuse("secretsmanager", "GetSecretValue", id)
		r.wantAnnounced(kind, name, "warning")
		r.call("RestoreSecret", id)
		r.wantAnnounced(kind, name, "")
	})
}

func (r *rotator) importUntil(key string, validTo time.Time) {
	r.t.Helper()
	out := r.Must(0, "GetParametersForImport", obj{"KeyId": key, "WrappingAlgorithm": "RSAES_OAEP_SHA_256", "WrappingKeySpec": "RSA_2048"})
	der, err := base64.StdEncoding.DecodeString(out["PublicKey"].(string))
	check(r.t, err)
	public, err := x509.ParsePKIXPublicKey(der)
	check(r.t, err)
	material := sha256.Sum256([]byte(key))
	wrapped, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), material[:], nil)
	check(r.t, err)
	r.Must(0, "ImportKeyMaterial", obj{"KeyId": key, "ImportToken": out["ImportToken"], "EncryptedKeyMaterial": wrapped, "ValidTo": validTo.Unix()})
}

func (r *rotator) stateTime() time.Time { return time.UnixMilli(r.View(0).Time()).UTC() }

func TestMaterialExpiryIsAnnounced(t *testing.T) {
	sweep.Long(t)
	withRotator(t, func(t *testing.T, r *rotator) {
		key := r.Must(0, "CreateKey", obj{"Origin": "EXTERNAL"})["KeyMetadata"].(map[string]any)["KeyId"].(string)
		encrypt := obj{"KeyId": key, "Plaintext": "AA=="}
		r.refuse("kms", "Encrypt", encrypt)
		r.wantAnnounced(admin.DeadlineMaterialMissing, key, "") // it never had any
		r.importUntil(key, r.stateTime().Add(29*oneDay))
		r.wantAnnounced(admin.DeadlineMaterialExpiry, key, "warning")
		r.importUntil(key, r.stateTime().Add(31*oneDay))
		r.wantAnnounced(admin.DeadlineMaterialExpiry, key, "")

		r.Must(r.Leader(), "Encrypt", encrypt)
		r.importUntil(key, r.stateTime().Add(30*time.Second))
		time.Sleep(time.Minute)
		r.wantAnnounced(admin.DeadlineMaterialMissing, key, "ok")
		r.refuse("kms", "Encrypt", encrypt)
		r.wantMetric(2, "kmsd_deadline_refused_calls_total", admin.DeadlineMaterialMissing, 1)
		r.wantAnnounced(admin.DeadlineMaterialMissing, key, "warning")
		r.importUntil(key, r.stateTime().Add(31*oneDay))
		r.wantAnnounced(admin.DeadlineMaterialMissing, key, "")
	})
}

func TestParameterExpiryIsAnnounced(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		const kind, name = admin.DeadlineParameterExpiry, ":parameter/trial"
		expire := func(who testkit.Caller, in time.Duration) {
			policies := `[{"Type":"Expiration","Version":"1.0","Attributes":{"Timestamp":"` + r.stateTime().Add(in).Format(time.RFC3339) + `"}}]`
			r.callAs(who, "ssm", "PutParameter", obj{"Name": "trial", "Value": "x", "Type": "String", "Tier": "Advanced", "Overwrite": true, "Policies": policies})
		}
		expire(testkit.Root, 31*oneDay)
		r.wantAnnounced(kind, name, "")
		expire(testkit.Root, 4*oneDay)
		r.wantAnnounced(kind, name, "ok")
		expire(testkit.Root, oneDay)
		r.wantAnnounced(kind, name, "warning")
		r.callAs(testkit.Root, "ssm", "PutParameter", obj{"Name": "trial", "Value": "x", "Overwrite": true, "Policies": "[]"})
		r.wantAnnounced(kind, name, "")

		account := obj{"accountId": testkit.OtherAccount}
		tenant := r.callAs(testkit.Root, admin.ServiceName, "CreateAccount", account)
		expire(testkit.Caller{AccessKey: tenant["accessKeyId"].(string), Region: testkit.Region}, oneDay)
		r.ask(0, "GetStatus", new(obj))
		r.wantMetric(0, "kmsd_deadlines", kind, 1)
		r.callAs(testkit.Root, admin.ServiceName, "CloseAccount", account)
		r.wantAnnounced(kind, name, "")
	})
}

func TestFailedRotationIsAnnounced(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		r.setFault(func(_ event, w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(http.StatusInternalServerError)
			return true
		})
		r.rotate("db", dbFunction)
		r.await("RotationFailed", "status 500")
		r.wantAnnounced(admin.DeadlineSecretRotation, ":secret:db", "warning")
		events := r.callAs(testkit.Root, "cloudtrail", "LookupEvents", obj{
			"LookupAttributes": []obj{{"AttributeKey": "EventName", "AttributeValue": "RotationFailed"}},
		})
		if !strings.Contains(fmt.Sprint(events), "status 500") {
			t.Errorf("the remedy does not show the reason: %v", events)
		}
		r.setFault(nil)
		r.Advance(time.Minute)
		r.await("RotationSucceeded", versionID(2))
		r.wantAnnounced(admin.DeadlineSecretRotation, ":secret:db", "")
	})
}

func TestFailedRotationTestIsAnnouncedUntilRepeated(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		r.rotate("db", dbFunction)
		r.await("RotationSucceeded", versionID(2))
		r.setFault(func(_ event, w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(http.StatusInternalServerError)
			return true
		})
		r.call("RotateSecret", obj{"SecretId": "db", "RotateImmediately": false, "ClientRequestToken": versionID(3)})
		r.await("TestRotationFailed", "status 500")
		r.setFault(nil)
		r.Advance(time.Minute)
		r.wantAnnounced(admin.DeadlineSecretRotation, "rotate-secret --no-rotate-immediately", "warning")
		r.call("RotateSecret", obj{"SecretId": "db", "RotateImmediately": false, "ClientRequestToken": versionID(4)})
		r.await("TestRotationSucceeded", "")
		r.wantAnnounced(admin.DeadlineSecretRotation, ":secret:db", "")
	})
}

func TestOverdueKeyRotationIsAnnounced(t *testing.T) {
	withRotator(t, func(t *testing.T, r *rotator) {
		key := r.NewKey(0)
		r.Must(0, "EnableKeyRotation", obj{"KeyId": key, "RotationPeriodInDays": 90})
		r.wantAnnounced(admin.DeadlineKeyRotation, key, "")
		for _, n := range r.Nodes {
			n.Clock.SetSkew(92 * oneDay) // a jump of the clocks suspends rotation
		}
		time.Sleep(10 * time.Second)
		r.Ready()
		r.wantAnnounced(admin.DeadlineKeyRotation, key, "warning")
		r.ask(0, "ResumeDue", new(obj))
		r.await("RotateKey", key)
		r.wantAnnounced(admin.DeadlineKeyRotation, key, "")
	})
}
