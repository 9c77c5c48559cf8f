package commandtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// firstPoll is the number of the call with which kmsd secret rotate first asks for the result.
const firstPoll = 4

func TestSecretRotateBuiltIn(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"password":"kept", "k%/é":"old","n":1.0}`, "secret put db")
		s.line(0, "", "secret rotate db --field k%/é --every 30d", `Rotated "k%/é" of db .* due by 2000-01-31`, "changes no database")
		s.line(0, "", "secret rotate db", `Rotated "k%/é" of db .* due by 2000-01-31`)
		s.line(3, "", "secret rotate db --field password", "Add --every")
		s.line(0, "", "secret get db", `^{"password":"kept", "k%/é":"\w{32}","n":1.0}$`)
		s.line(0, "", "secret list", `db .* scheduled\n$`)
		s.line(0, "", "secret rotate db --field password --every 12h", `Rotated "password" of`, "this ends the one", "2000-01-01T12:59:59")
		s.line(0, "", "secret rotate db --off")
		s.line(0, "", "secret rotate db", "No further rotation")
		s.line(0, "", "secret list", `db .* -\n$`)

		s.line(0, "old", "secret put token")
		s.line(0, "", "secret rotate token", "Rotated token .* No further rotation")
		s.line(0, "", "secret get token", `^\w{32}$`)
	})
}

func TestSecretRotateRefusesWhatCannotWork(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for _, c := range []struct{ value, flags, says string }{
			{`{"DB_PASSWORD":"x"}`, "", `no field "password".*"DB_PASSWORD"`},
			{`{"password":"x"}`, "--field typo", "no field"},
			{`{"port":1}`, "--field port", "not a string"},
			{`{"a":"","b":"` + strings.Repeat("x", 65510) + `"}`, "--field a", "exceed"},
			{`{"password":"x",}`, "", "replace all of it"},
			{"A=1\nB=2", "", "replace all of it"},
			{"\xff", "", "binary"},
			{"text", "--field password", "not a JSON object"},
			{"text", "--function absent", `^kmsd: the rotation function .*:absent" is not registered.*\n.*rotation.functions`},
		} {
			s.line(0, c.value, "secret put db --key shop --replace")
			s.line(3, "", "secret rotate db --every 1d "+c.flags, c.says)
		}
		for _, flags := range []string{"--every=", "--every 30", "--every 0d", "--every 1h", "--field=", "--function=", "--off --every 1d", "--discard"} {
			s.line(2, "", "secret rotate db "+flags)
		}
		for _, action := range []string{"lambda:*", "secretsmanager:PutSecretValue", "kms:GenerateDataKey"} {
			s.asUserDenied(`["`+action+`"]`, func() { s.line(3, "", "secret rotate db --every 1d") })
		}
		s.wantSecret("db", "text")
		s.line(0, "", "key disable shop --yes")
		s.line(3, "", "secret rotate db --every 1d")
		s.line(0, "", "secret list", `db .* -\n$`)
	})
}

func TestSecretRotateLeavesAPersonsPendingValue(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "old", "secret put db")
		s.line(0, "", "secret rotate db")
		s.do("secretsmanager:PutSecretValue", appInput{
			"SecretId": "db", "ClientRequestToken": strings.Repeat("1", 32), "SecretString": "chosen", "VersionStages": []string{"AWSPENDING"},
		}, nil)
		s.followSecretHint(s.line(3, "", "secret rotate db"), "To end that first:")
		s.line(0, "", "secret rotate db")
		s.line(0, "", "secret get db", `^\w{32}$`)
	})
}

func TestSecretRotateWaitsThroughAnOutage(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		outage := func(length time.Duration) string {
			var calls atomic.Int32
			end := time.Now().Add(length)
			return " --endpoint " + s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
				call := calls.Add(1)
				if call >= firstPoll && time.Now().Before(end) {
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				node.ServeHTTP(w, r)
			})
		}
		s.line(0, "old", "secret put db")
		s.line(0, "", "secret rotate db --every 1d"+outage(time.Minute), "Rotated")
		s.line(0, "", "secret rotate db --off")
		got := s.line(4, "", "secret rotate db"+outage(time.Hour), "result is not known", "schedule on again")
		s.line(0, "", "secret list", `db .* scheduled\n$`)
		time.Sleep(time.Hour) // the hint names the endpoint that has the outage
		s.followSecretHint(got, "To end it:")
		s.line(0, "", "secret list", `db .* -\n$`)
	})
}

func TestSecretListShowsAnOverdueRotation(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		windowEnd := time.Now().Truncate(time.Hour).Add(-time.Second)
		list := appInput{"SecretList": []appInput{{"Name": "db", "RotationEnabled": true, "NextRotationDate": windowEnd.Unix()}}}
		s.line(0, "", "secret list"+s.replacingResponses("/", list), `db .* overdue\n$`)
	})
}

func TestSecretListShowsAFailedRotation(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		function := "arn:aws:lambda:" + testRegion + ":" + s.account + ":function:kmsd-random-password"
		s.line(0, "KEY=old", "secret put db --env-file -")
		for _, now := range []bool{false, true} {
			s.do("secretsmanager:RotateSecret", appInput{"SecretId": "db", "RotationLambdaARN": function, "RotateImmediately": now}, nil)
			s.line(0, "", "secret list", `db .* failed\n`, "kmsd secret rotate NAME")
		}
		s.line(0, "", "secret list --json", `"rotation": "failed"`)
		s.line(3, "", "secret rotate db", "choose one with --field")
		s.followSecretHint(s.line(3, "", "secret rotate db --field KEY"), "To end that first:")
		s.line(0, "", "secret rotate db --field KEY --every 1d")
		s.line(0, "", "secret list", `db .* scheduled\n$`)
		s.followSecretHint(s.line(0, "", "secret put db --remove-field KEY"), "To end the schedule:", "is off")
	})
}

// registerRotator registers the function "db", which changes the field pw. It fails at the step in the result.
func (s *appSite) registerRotator() (failAt *atomic.Value) {
	failAt = new(atomic.Value)
	endpoint := fakeproxy.StartOn(s.t, s.listen())
	endpoint.Set(func(w http.ResponseWriter, r *http.Request) {
		var e struct{ SecretId, ClientRequestToken, Step string }
		_ = json.NewDecoder(r.Body).Decode(&e)
		time.Sleep(2 * time.Second)
		switch {
		case failAt.Load() == e.Step:
			w.WriteHeader(http.StatusInternalServerError)
		case e.Step == "createSecret":
			s.do("secretsmanager:PutSecretValue", appInput{
				"SecretId": e.SecretId, "ClientRequestToken": e.ClientRequestToken, "VersionStages": []string{"AWSPENDING"},
				"SecretString": `{"user":"u","pw":"` + e.ClientRequestToken + `"}`,
			}, nil)
		case e.Step == "finishSecret":
			s.line(0, "", "secret rollback "+e.SecretId+" --to AWSPENDING")
			time.Sleep(5 * time.Second)
		}
	})
	dir := s.t.TempDir()
	functions := fmt.Sprintf("arn:aws:lambda:%s:%s:function:db: {url: '%s', accounts: ['%[2]s'], key-file: key, roots: roots}", testRegion, s.account, endpoint.URL)
	for name, text := range map[string]string{"functions": functions, "key": strings.Repeat("k", 32), "roots": endpoint.Route().Roots} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	s.line(0, "", "config set --data "+s.data+" rotation.functions="+filepath.Join(dir, "functions"))
	return failAt
}

func TestSecretRotateWithAnEndpoint(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		failAt := s.registerRotator()
		s.line(0, `{"user":"u","pw":"old"}`, "secret put db")
		s.line(0, "", "secret rotate db --function db --field pw --every 7d", `^Rotated "pw" of db .*\nWaiting.*\n$`)
		s.line(0, "", "secret history db", `^VERSION.*\n.* AWSCURRENT +root user\n`)
		s.line(1, "", "secret rotate db --field user", `changed "pw" instead of "user"`)

		failAt.Store("setSecret")
		s.line(1, "", "secret rotate db", "has failed: setSecret: .*500")
		s.asUserDenied(`["cloudtrail:*","secretsmanager:GetSecretValue"]`, func() { s.line(1, "", "secret rotate db", "an auditor can see why") })
		s.line(0, "", "audit search --operation RotationFailed --json --secret db", "setSecret")
		s.line(0, "", "secret list", `db .* failed\n`)
		s.line(3, "x", "secret put db --field user", "unfinished rotation")
		failAt.Store("")
		s.line(0, "", "secret rotate db")
		s.line(0, "", "secret list", `db .* scheduled\n$`)

		failAt.Store("testSecret")
		for _, lead := range []string{"If it has, run:", "If not, run:"} {
			s.line(1, "", "secret rotate db")
			s.followSecretHint(s.line(0, "", "secret rotate db --off", "pending version stays"), lead)
			s.line(0, "", "secret put db --field user --generate", storedSilently)
		}
		s.line(1, "", "secret rotate db"+s.beforeCall(firstPoll, func() { s.line(0, "", "secret rotate db --off") }), "has canceled it")
		time.Sleep(10 * time.Second) // until the endpoint has answered
	})
}

func TestSecretWritersCanChangeFieldsButNotRotate(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "1", "secret put shop/env --field A --key shop")
		s.as(s.app(0, "create writer --write-secrets shop/"), func() {
			s.line(0, "1", "secret put shop/new --field A")
			s.line(0, "2", "secret put shop/env --field B --remove-field A", storedSilently)
			s.line(3, "", "secret rotate shop/env --field B --every 30d", `To see why: .*RotateSecret.*\n$`)
			s.line(3, "1", "secret put other --field A")
		})
	})
}

func TestSecretRotateTellsADenialFromAnUnknownFunction(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "text", "secret put rotation.functions") // the server's message for an unknown function names this setting
		s.asUserDenied(`["secretsmanager:RotateSecret"]`, func() {
			s.line(3, "", "secret rotate rotation.functions", "kmsd explain .*secretsmanager:RotateSecret")
		})
	})
}
