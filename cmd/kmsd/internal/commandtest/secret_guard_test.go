package commandtest

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

func (s *appSite) addVersion(name, value string, labels ...string) {
	s.t.Helper()
	in := appInput{"SecretId": name, "SecretString": value, "ClientRequestToken": kmsclient.NewToken()}
	if labels != nil {
		in["VersionStages"] = labels
	}
	time.Sleep(50 * time.Millisecond) // the request quota
	s.do("secretsmanager:PutSecretValue", in, nil)
}

func TestSecretPutUndoesNoChangeUnasked(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		// Each row has the versions, oldest first, the value to put, and what the refusal says, if there is one.
		for i, c := range []struct{ versions, next, refusal string }{
			{`{"A":"1"}`, `{"A":"2","B":"1"}`, ""},
			{`{"A":"1","B":"2"} {"A":"3","B":"4"}`, `{"A":"2","B":"1"}`, ""},
			{`{"A":"1","B":"2"} {"A":"1"}`, `{"A":"1","B":"3"}`, ""},
			{`{"A":"1","B":"hunter2"} {"A":"1"}`, `{"A":"1","B":"hunter2"}`, `bring back the field "B", which an earlier write removed`},
			{`{"A":1} {"A":1,"B":"2"}`, `{"B":"2","A":"1"}`, ""},
			{`{} {"A":"1"}`, `{"A":""}`, ""},
			{`{}`, "text", ""},
			{"one two", "three", ""},
			{`{"A":"1","B":"2","C":"3"}`, `{"A":"2"}`, `remove the fields "B", "C"\.\n.*\n.*--field, with --from .*: kmsd secret edit `},
			{`{"A":"1"}`, `{"A":`, `remove the field "A", as the new value is not a valid JSON object`},
			{`{"A":"hunter2"} {"A":"new"} {"A":"new","B":"1"}`, `{"A":"hunter2"}`, `remove the field "B", and return the field "A" to an earlier value`},
			{`{"port":1} {"port":2}`, `{"port":"1"}`, `return the field "port"`},
			{`{"A":{"x":1,"y":2}} {"A":null}`, `{"A": {"y":2, "x":1}}`, `return the field "A"`},
			{"hunter2 new", "hunter2", "return the secret to an earlier value"},
			{"hunter2", `{"A":"1"}`, "replace a plain value with a JSON object"},
			{"0 1 2 3 4 5 6 7 8 9", "0", "return the secret"},
			{"0 1 2 3 4 5 6 7 8 9 10", "0", ""},
		} {
			name := fmt.Sprint("db", i)
			put := "secret put " + name
			s.do("secretsmanager:CreateSecret", appInput{"Name": name}, nil)
			var current string
			for current = range strings.FieldsSeq(c.versions) {
				s.addVersion(name, current)
			}
			if c.refusal != "" {
				s.wantAbsent(s.line(2, c.next, put, "^kmsd: nothing was stored, because this would "+c.refusal, "pass --replace"), "hunter2")
				s.line(2, c.next, put+" --key shop", c.refusal)
				s.wantSecret(name, current)
				put += " --replace"
			}
			s.wantAbsent(s.line(0, c.next, put, "^Stored"), "warning")
			s.wantSecret(name, c.next)
		}
		s.line(2, "x", "secret put new --new --replace", "--new", "--replace")
	})
}

func TestSecretPutKeepsARotationAndARollback(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const put = "secret put db --env-file -"
		s.line(0, "TOKEN=leaked", put)
		s.line(0, "", "secret rotate db --field TOKEN")
		s.line(0, "", "secret rotate db --off")
		s.line(2, "TOKEN=leaked\nLOG=debug", put, `return the field "TOKEN"`)
		s.line(0, "", "secret get db --env", `^TOKEN=\w{32}\n$`)

		s.line(0, "good", "secret put plain")
		s.line(0, "bad", "secret put plain")
		s.line(0, "", "secret rollback plain")
		s.line(2, "bad", "secret put plain", "an earlier value")
		s.line(0, "good", "secret put plain", "already has")
		s.addVersion("plain", "never current", "AWSPENDING")
		s.line(0, "never current", "secret put plain", storedSilently)
	})
}

func TestSecretPutIsNotBlockedByWhatItCannotRead(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"1"}`, "secret put db")
		s.asUserDenied(`["secretsmanager:GetSecretValue"]`, func() { s.line(0, "x", "secret put db", storedSilently) })
		s.asUserWith("writer", []string{"secretsmanager:PutSecretValue"}, func() { s.line(0, "y", "secret put db") })
		s.asUserDenied(`["secretsmanager:ListSecretVersionIds"]`, func() {
			s.line(2, "x", "secret put db", "an earlier value") // AWSPREVIOUS needs no list
			s.line(0, "z", "secret put db", storedSilently)
		})

		s.createdKey("lost")
		for _, value := range []string{"1", "2", "3"} {
			s.line(0, value, "secret put moved --key lost")
		}
		s.line(0, "4", "secret put moved --key shop") // moves only the versions with a label
		s.line(0, "", "key disable lost --yes")
		s.line(2, "3", "secret put moved", "an earlier value")
		s.line(0, "1", "secret put moved", storedSilently)

		const readOfPrevious = 4
		s.line(0, "1", "secret put slow")
		s.line(0, "2", "secret put slow")
		hanging := s.observingCalls(func(_ string, n int) {
			if n == readOfPrevious {
				time.Sleep(time.Minute)
			}
		})
		start := time.Now()
		s.line(0, "3", "secret put slow"+hanging, storedSilently)
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("the put took %s of virtual time", took)
		}
		time.Sleep(time.Minute) // lets the proxy finish
	})
}

// observingCalls returns a flag with which a command lets f run before each request, with the number of its call.
func (s *appSite) observingCalls(f func(action string, n int)) string {
	var mu sync.Mutex
	numbers := map[string]int{}
	return " --endpoint " + s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
		id := r.Header.Get("Amz-Sdk-Invocation-Id")
		mu.Lock()
		if numbers[id] == 0 {
			numbers[id] = len(numbers) + 1
		}
		n := numbers[id]
		mu.Unlock()
		_, action, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
		f(action, n)
		node.ServeHTTP(w, r)
	})
}

func TestSecretPutReadsEarlierVersionsOnlyForAChange(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.line(0, `{"A":"0"}`, "secret put db")
		for i := range 12 {
			s.addVersion("db", fmt.Sprintf(`{"A":"%d"}`, i+1))
		}
		plain := map[string]int{"GetSecretValue": 1, "PutSecretValue": 1, "DescribeSecret": 2}
		compared := map[string]int{"GetSecretValue": 10, "ListSecretVersionIds": 1, "PutSecretValue": 1, "DescribeSecret": 2}
		for _, c := range []struct {
			value, flags string
			want         map[string]int
		}{
			{`{"A":"12"}`, "", map[string]int{"GetSecretValue": 1, "DescribeSecret": 1}},
			{`{"A":12}`, "", plain},
			{`{"A":"12","B":"1"}`, "", compared},
			{`{"A":"13","B":"1"}`, " --replace", plain},
			{`{"A":"14","B":"1"}`, "", compared},
		} {
			var mu sync.Mutex
			got := map[string]int{}
			s.line(0, c.value, "secret put db"+c.flags+s.observingCalls(func(action string, _ int) {
				mu.Lock()
				defer mu.Unlock()
				got[action]++
			}))
			if !maps.Equal(got, c.want) {
				t.Errorf("%s%s: got the calls %v, want %v", c.value, c.flags, got, c.want)
			}
		}
	})
}
