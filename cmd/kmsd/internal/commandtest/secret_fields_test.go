package commandtest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/wire/admin"
)

// storedSilently matches the output of a put without warnings.
const storedSilently = `^Stored .*\n$`

func (s *appSite) wantSecret(name, value string) {
	s.t.Helper()
	s.line(0, "", "secret get "+name, "^"+regexp.QuoteMeta(value)+"$")
}

// followSecretHint runs the command that follows a text in a warning.
func (s *appSite) followSecretHint(r result, lead string, patterns ...string) {
	s.t.Helper()
	_, rest, _ := strings.Cut(r.err, lead+" kmsd ")
	line, _, _ := strings.Cut(rest, "\n")
	s.line(0, "", line, patterns...)
}

// beforeCall returns a flag with which a command lets f run before its nth call. A read that the
// command sends again in the meantime is the same call, and waits too.
func (s *appSite) beforeCall(n int, f func()) string {
	turn := make(chan struct{}, 1) // a mutex would stop virtual time
	calls := map[string]bool{}
	return " --endpoint " + s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		turn <- struct{}{}
		id := r.Header.Get("Amz-Sdk-Invocation-Id")
		isNew := !calls[id]
		calls[id] = true
		if isNew && len(calls) == n {
			f()
		}
		<-turn
		node.ServeHTTP(w, r)
	})
}

// replacingResponses returns a flag with which a command gets this body for each call of a path.
func (s *appSite) replacingResponses(path string, body any) string {
	return " --endpoint " + s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path {
			node.ServeHTTP(w, r)
			return
		}
		original := httptest.NewRecorder()
		node.ServeHTTP(original, r)
		maps.Copy(w.Header(), original.Header())
		w.Header().Del("Content-Length")
		_ = json.NewEncoder(w).Encode(body)
	})
}

func TestSecretPutField(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		const kept = "\ufeff{\r\n" + ` "big": 12345678901234567890.10, "z":null, "o":{"a": [true]}, "e":"\u00e9<"`
		s.line(0, kept+`,"port":1,"pin":"1","a,b":0}`, "secret put db")
		s.line(0, "2", "secret put db --field port", storedSilently, `: changed the field "port"\.`)
		s.line(0, "2\r\n", "secret put db --field pin --file -", storedSilently)
		s.line(0, "\ufeff2", "secret put db --field pin", storedSilently)
		s.line(0, "\"\n<", "secret put db --field new --remove-field a,b", storedSilently, `: added the field "new" and removed "a,b"\.`)
		s.line(0, "2", "secret put db --field pin", "already has")
		for _, flags := range []string{
			"--field=", "--remove-field=", "--field a --field b", "--field a=hunter2", "--generate", "--field a --generate --file -",
			"--field a --env-file -", "--field z --remove-field z", "--remove-field z --file -", "--field a --key shop", "--field a --expand",
		} {
			if got := s.line(2, "x", "secret put db "+flags); strings.Contains(got.err, "hunter2") {
				t.Errorf("the error shows the value: %s", got.err)
			}
		}
		for _, value := range []string{"", "\xff\xfex\x00", "x\x00", strings.Repeat("x", 65500)} {
			s.line(2, value, "secret put db --field a")
		}
		s.line(1, "", "secret put db --remove-field z --remove-field typo", `no field "typo"`)
		s.wantSecret("db", kept+`,"port":2,"pin":"2","new":"\"\n<"}`)
		s.line(0, "", "secret history db", `^VERSION.*\n.* AWSCURRENT +root user\n.* AWSPREVIOUS +root user\n(.*- +root user\n){3}$`)
		s.line(0, "", "secret rollback db")
		s.wantSecret("db", kept+`,"port":2,"pin":"2","a,b":0}`)
		s.line(0, "x", "secret put db --field LD_PRELOAD", "warning: .*LD_PRELOAD")

		s.line(3, "", "secret put new --remove-field a")
		s.line(0, "", "secret put new --field a --generate --key shop", "did not exist", "added the field")
		s.line(0, "", "secret put new --field a --generate --key shop", storedSilently)
		s.line(0, "", "secret get new", `^{"a":"\w{32}"}$`)
		s.do("secretsmanager:CreateSecret", appInput{"Name": "empty"}, nil)
		s.line(0, "1", "secret put empty --field a", storedSilently)
		s.wantSecret("empty", `{"a":"1"}`)
		for _, value := range []string{"text", `{"a":1,"a":2}`, `[]`} {
			s.line(0, value, "secret put other --replace")
			s.line(1, "x", "secret put other --field a")
			s.wantSecret("other", value)
		}
	})
}

// Another writer acts before each of the six calls of an edit.
func TestSecretPutFieldLosesNoConcurrentChange(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		var name string
		var finish func()
		current := func() (out struct{ VersionId, SecretString string }) {
			s.do("secretsmanager:GetSecretValue", appInput{"SecretId": name}, &out)
			return out
		}
		beginRotation := func() {
			id := kmsclient.NewToken()
			value := strings.Replace(current().SecretString, `"b":"old"`, `"b":"new"`, 1)
			s.do("secretsmanager:PutSecretValue", appInput{"SecretId": name, "ClientRequestToken": id, "SecretString": value, "VersionStages": []string{"AWSPENDING"}}, nil)
			finish = func() {
				s.do("secretsmanager:UpdateSecretVersionStage",
					appInput{"SecretId": name, "VersionStage": "AWSCURRENT", "MoveToVersionId": id, "RemoveFromVersionId": current().VersionId}, nil)
			}
		}
		for _, c := range []struct {
			name  string
			other func()
			codes []int
		}{
			{"field", func() { s.line(0, "new", "secret put "+name+" --field b") }, []int{0, 0, 0, 0, 0, 0}},
			{"whole", func() { s.line(0, `{"a":"old","b":"new"}`, "secret put --replace "+name) }, []int{0, 0, 0, 0, 4, 4}},
			{"same", func() { s.line(0, `{"a":"theirs","b":"new"}`, "secret put --replace "+name) }, []int{0, 0, 3, 3, 4, 4}},
			{"built-in", func() { s.line(0, "", "secret rotate "+name+" --field b") }, []int{0, 0, 0, 0, 0, 0}},
			{"slow-rotation", beginRotation, []int{3, 4, 4, 4, 4, 4}},
		} {
			for i, code := range c.codes {
				name = fmt.Sprint(c.name, i)
				finish = func() {}
				edit := "secret put " + name + " --field a"
				s.line(0, `{"a":"old","b":"old"}`, "secret put "+name)
				s.line(code, "mine", edit+s.beforeCall(i+1, c.other))
				finish()
				if code != 0 {
					s.line(0, "mine", edit)
				}
				s.line(0, "", "secret get "+name, `^{"a":"mine","b":"(new|\w{32})"}$`)
			}
		}
		s.line(0, "1", "secret put new --field a"+s.beforeCall(2, func() { s.line(0, "2", "secret put new --field b") }))
		s.wantSecret("new", `{"b":"2","a":"1"}`)
	})
}

func TestSecretPutFieldWastesNoVersions(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		wantVersions := func(n int) { s.line(0, "", "secret history db", fmt.Sprintf(`^VERSION.*\n(.*\n){%d}$`, n)) }
		s.line(0, "{}", "secret put db")
		const draftCall = 3
		s.line(0, "1", "secret put db --field a"+s.beforeCall(draftCall, func() { s.line(0, "2", "secret put db --field b") }))
		wantVersions(3)
		s.asUserDenied(`["secretsmanager:UpdateSecretVersionStage"]`, func() {
			for range 3 {
				s.line(3, "unfinished", "secret put db --field c")
			}
		})
		wantVersions(4)
		s.line(0, "3", "secret put db --field d", storedSilently)
		s.wantSecret("db", `{"b":"2","a":"1","d":"3"}`)
		s.line(0, "", "secret rollback db")
		s.line(0, "4", "secret put db --field d", storedSilently)
		s.wantSecret("db", `{"b":"2","a":"1","d":"4"}`)
		wantVersions(6)
		s.line(0, "", "secret history db", `^VERSION.*\n.*CURRENT .*\n.* -  .*\n.*draft.*\n.*PREVIOUS .*\n(.* -  .*\n){2}$`)
	})
}

func TestSecretHistoryMarksADraftThatLostARace(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const swapCall = 4
		s.line(0, "{}", "secret put db")
		s.line(0, "1", "secret put db --field a"+s.beforeCall(swapCall, func() { s.line(0, `{"b":"2"}`, "secret put db") }))
		s.line(0, "", "secret rollback db")
		s.line(0, "2", "secret put db --field a")
		s.line(0, "x", "secret put db --replace")
		s.line(0, "y", "secret put db")
		s.line(0, "", "secret history db", `^VERSION.*\n.*CURRENT .*\n.*PREVIOUS .*\n(.* -  .*\n){3}.*draft.*\n.* -  .*\n$`)
		s.line(0, "", "secret history db --json", `"abandoned": true`)
	})
}

func TestSecretPutAtTheLimitOfVersions(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, "{}", "secret put db")
		for range fsm.MaxSecretVersions - 1 {
			time.Sleep(50 * time.Millisecond) // the request quota
			s.do("secretsmanager:PutSecretValue", appInput{"SecretId": "db", "SecretString": "{}", "ClientRequestToken": kmsclient.NewToken()}, nil)
		}
		for _, line := range []string{"secret put db", "secret put db --field a"} {
			s.line(3, "x", line, "a day old.*another name.*kmsd secret rollback")
		}
		s.line(0, "x", "secret put db2")
		s.line(0, "", "secret rollback db")
	})
}

func TestSecretPutWarnsOfASimultaneousChange(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"1"}`, "secret put db", storedSilently)
		racing := s.beforeCall(2, func() { s.line(0, "4", "secret put db --field D") })
		got := s.line(0, "A=1\nB=2", "secret put db --env-file -"+racing, "same moment", `Removed fields: "D"`)
		s.followSecretHint(got, "To compare them:", "D +removed")
	})
}

func TestSecretDiff(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"same":"é","type":1,"big":9007199254740992,"gone":null}`, "secret put a")
		s.line(3, "", "secret diff a", "AWSPREVIOUS")
		s.line(0, `{"type":"1", "big":9007199254740993,"same":"\u00e9","new":"hunter2"}`, "secret put a --replace")
		s.line(0, "", "secret diff a", `^FIELD.*\nbig +changed\ntype +changed\ngone +removed\nnew +added\n$`)
		s.line(0, "", "secret diff a --to AWSPREVIOUS", "the same")
		s.line(0, `{"same":"é","own":"x"}`, "secret put b")
		s.line(0, "", "secret diff a b", `^FIELD.*\n(\w+ +only in a\n){3}own +only in b\n$`)
		s.line(0, "hunter2", "secret put b --replace")
		s.line(0, "", "secret diff a b", "^The values differ")
		if got := s.line(0, "", "secret diff a b --json", `"equal": false`); strings.Contains(got.out, "hunter2") {
			t.Errorf("the output has a value: %s", got.out)
		}
	})
}

func TestSecretVersionsAreNamedByAnyLabel(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"1"}`, "secret put db")
		id, longLabel := "AWS"+strings.Repeat("1", 32), strings.Repeat("L", 40)
		s.do("secretsmanager:PutSecretValue", appInput{
			"SecretId": "db", "SecretString": `{"A":"2"}`, "ClientRequestToken": id, "VersionStages": []string{"PROPOSED", longLabel},
		}, nil)
		s.asUserWith("reader", []string{"secretsmanager:GetSecretValue"}, func() {
			for _, version := range []string{"PROPOSED", longLabel, id} {
				s.line(0, "", "secret get db --field A --version "+version, "^2$")
				s.line(0, "", "secret diff db --from AWSCURRENT --to "+version, "A +changed")
			}
			for _, version := range []string{"TYPO", "1", strings.Repeat("2", 32)} {
				s.line(3, "", "secret get db --version "+version, "kmsd secret history")
			}
		})
	})
}

func TestSecretPutWarnsOfAFieldThatRunRefuses(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const warning = `warning: kmsd run --secret will refuse this secret, because .*`
		s.line(0, `{"TOKEN":"1"}`, "secret put db", storedSilently)
		if got := s.runArguments(0, "2", "secret", "put", "db", "--field", "TOKEN "); !regexp.MustCompile(warning + `"TOKEN "`).MatchString(got.err) {
			t.Errorf("got %+v", got)
		}
		s.line(1, "", "run --secret db -- true", `"TOKEN "`)
		s.line(0, `{"TOKEN":"1","TOKEN ":"2","B":"3"}`, "secret put db", `^Stored .*\nAdded fields: "B"\n$`)
		s.line(0, `{"TOKEN":"1","TOKEN ":"2","B":"3","DOCKER_HOST":"x"}`, "secret put db", warning+"--env DOCKER_HOST=secret:db#DOCKER_HOST")
		s.line(0, `{"first name":"1","path":"/"}`, "secret put other", storedSilently)
		s.wantAbsent(s.line(0, `{"first name":"1","path":"/","Abc+def/GhiJklMnoPqrStu":""}`, "secret put other", warning+"base64"), "GhiJkl")
	})
}

func TestSecretDeleteNamesReaders(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.env["AWS_REGION"] = "ap-south-1"
		arn := regexp.MustCompile(`arn:[^"]+`).FindString(s.line(0, "1", "secret put db --json").out)
		s.line(2, "no", "secret delete db", "no read of the secret")
		s.asUserWith("refused", nil, func() { s.line(3, "", "secret get db") })
		s.asUserWith("reader", []string{"secretsmanager:GetSecretValue"}, func() {
			s.wantSecret("db", "1")
			s.wantSecret(arn, "1")
		})
		time.Sleep(time.Minute)
		s.env["AWS_REGION"] = testRegion
		s.line(2, "no", "secret delete "+arn, `^RECENT READER.*\n\S+user/reader +2000-\S+\nThese are all readers of the last 35 days.\nThe secret`)
		s.asUserDenied(`["cloudtrail:*"]`, func() { s.line(2, "no", "secret delete "+arn, "last read on 2000-01-01", "could not list all readers") })
		s.line(0, "", "audit search --operation GetSecretValue --secret "+arn, "reader")
		s.line(0, "", "secret delete --yes --json "+arn, `"caller": ".*user/reader"`, "deletionDate")
		s.line(0, "", "secret undelete "+arn)
		s.asUserWith("deleter", []string{"secretsmanager:DeleteSecret"}, func() { s.line(0, "", "secret delete --yes "+arn, "will be destroyed") })
	})
}

func TestSecretDeleteNamesThePeopleBehindARole(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.useIssuer(firstIssuer)
		s.newSecret("db", s.key)
		s.kmsd(0, "team create shop --policy AdministratorAccess --group a")
		for subject, verified := range map[string]bool{"u1": true, "u2": false} {
			session := s.signIn(subject, map[string]any{"groups": "a", "email": "carol@example.com", "email_verified": verified})
			s.as(session, func() { s.wantSecret("db", "v") })
		}
		s.do("secretsmanager:BatchGetSecretValue", appInput{"SecretIdList": []string{"db"}}, nil)
		time.Sleep(time.Minute)
		s.line(2, "no", "secret delete db", `^RECENT READER.*\n(arn:.*\n){3}The`, `shop <carol@example.com>`, `shop \[u2\]`)
	})
}

func TestSecretDeleteWarnsOfUnknownReaders(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.newSecret("db", s.key)
		out := admin.GetKeyActivityResponse{Callers: []admin.KeyCaller{{Principal: "busy", LastUse: time.Now()}}, Since: time.Now(), Incomplete: true, TimedOut: true}
		truncated := s.replacingResponses("/v1/key-activity", out)
		s.line(2, "no", "secret delete db"+truncated, `READ\nbusy .*\n.*could not list all readers: not all calls before 2000`)
		failing := s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/key-activity" {
				node.ServeHTTP(w, r)
				return
			}
			w.Header().Set("X-Amzn-Requestid", "1")
			w.Header().Set("X-Amzn-Errortype", "ValidationException")
			http.Error(w, `{"__type":"ValidationException","message":"neither a key ID nor a key ARN"}`, http.StatusBadRequest)
		})
		s.line(0, "yes", "secret delete db --endpoint "+failing, "could not list all readers: .*neither a key ID", "will be destroyed")
	})
}
