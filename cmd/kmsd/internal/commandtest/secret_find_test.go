package commandtest

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// createSecrets takes names and values in turn.
func (s *appSite) createSecrets(pairs ...string) {
	s.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		time.Sleep(time.Second / 40) // the request quota
		s.do("secretsmanager:CreateSecret", appInput{"Name": pairs[i], "SecretString": pairs[i+1], "ClientRequestToken": kmsclient.NewToken()}, nil)
	}
}

func TestSecretFind(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const leaked = `hunter2 /é"😀`
		s.createSecrets(
			"p/broken", `{"A":"hunter2 \/é\"😀",}`,
			"p/escapes", `{"A":"hunter2 \/\u00e9\"\ud83d\ude00","B":"hunter2"}`,
			"p/name", `{"hunter2 /é\"😀":"hunter2 /é\"😀"}`,
			"p/nested", `{"A":{"list":["hunter2 /é\"😀"]},"B":"{\"a\":\"hunter2 /\\u00e9\\\"😀\"}"}`,
			"p/plain", leaked,
			"p/url", `{"A":"db://u:hunter2%20%2f%C3%A9%22%F0%9F%98%80@h/100%","B":"?p=hunter2+%2F%C3%A9%22%F0%9F%98%80","C":12345}`,
			"q/other", leaked, "q/pem", `{"KEY":"one\ntwo\n"}`)
		s.do("secretsmanager:CreateSecret", appInput{"Name": "p/binary", "SecretBinary": []byte("\xff" + leaked), "ClientRequestToken": kmsclient.NewToken()}, nil)
		s.do("secretsmanager:CreateSecret", appInput{"Name": "p/without-value"}, nil)

		got := s.line(0, leaked+"\n", "secret find p/ --value")
		want := "SECRET FIELD p/binary - p/broken - p/escapes A p/name - p/nested A p/nested B p/plain - p/url A p/url B"
		if strings.Join(strings.Fields(got.out+got.err), " ") != want {
			t.Errorf("got %+v, want %s", got, want)
		}
		s.wantAbsent(s.line(0, leaked, "secret find --value --json", `"searched": 10`, "q/other"), "hunter2")
		s.line(0, leaked, "secret find p/ --value --field B", `^SECRET.*\np/nested +B\np/url +B\n$`)
		s.line(0, "", "secret find p/ --field C", `^SECRET.*\np/url +C\n$`)
		s.line(0, "", "secret find"+s.valueFlag("\ufeffone\r\ntwo\r\n"), `^SECRET.*\nq/pem +KEY\n$`)
		for _, utf16 := range []string{"\xff\xfeo\x00n\x00e\x00\r\x00\n\x00", "\xfe\xff\x00o\x00n\x00e\x00\r\x00\n"} {
			s.line(0, "", "secret find"+s.valueFlag(utf16), `^SECRET.*\nq/pem +KEY\n$`)
		}
		s.line(0, "", "secret find"+s.valueFlag("\ufeff\n"), "^Not found")
		s.line(0, "12345", "secret find p/ --value", `p/url +C`)
		s.line(0, "absent", "secret find p/ --value", `^Not found in 8 secrets.\n$`)

		s.line(2, "\n", "secret find p/ --value", "empty")
		s.line(2, "", "secret find p/", "--value or --field")
		s.wantAbsent(s.line(2, "", "secret find p/ --value hunter2"), "hunter2")
		s.wantAbsent(s.line(2, "", "secret find p/ --value=hunter2"), "hunter2")
		s.wantAbsent(s.line(2, " hunter2\n", "secret find --value hunter2", "may be the value"), "hunter2")
		s.wantAbsent(s.line(2, " hunter2/\n", "secret find --value hunter2/", "may be the value"), "hunter2")
		s.line(0, "", "secret find p/pl"+s.valueFlag(leaked), "p/plain")
		s.wantAbsent(s.line(0, "", "audit search --json", "ListSecrets"), "hunter2")
		s.line(3, leaked, "secret find typo/ --value", "nothing was searched")
		s.line(3, leaked, "secret find !p/ --value", "nothing was searched")

		for name, value := range map[string]string{"r/utf16": "\xff\xfet\x00e\x00n\x00\r\x00\n\x00", "r/chance": "\xff\xfeten"} {
			s.do("secretsmanager:CreateSecret", appInput{"Name": name, "SecretBinary": []byte(value), "ClientRequestToken": kmsclient.NewToken()}, nil)
		}
		s.line(0, "ten", "secret find r/ --value", `^SECRET.*\nr/chance +-\nr/utf16 +-\n$`)
	})
}

func TestSecretFindInResavedFiles(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.createSecrets("a", `{"TOKEN":"tok_Ab12cd34","PW":"Grüße-2027"}`)
		for name, value := range map[string]string{"binary": "\x01\xfe\n", "latin": "caf\xe9"} {
			s.do("secretsmanager:CreateSecret", appInput{"Name": name, "SecretBinary": []byte(value), "ClientRequestToken": kmsclient.NewToken()}, nil)
		}
		for _, value := range []string{" tok_Ab12cd34", "tok_Ab12cd34 \n\n", "tok_Ab12cd34\r", "\ufeff\ttok_Ab12cd34\u00a0\r\n"} {
			s.line(0, value, "secret find --value", `a +TOKEN`)
		}
		s.line(2, "t\x00o\x00k\x00_\x00", "secret find --value", "another encoding", "UTF-16 without")
		s.wantAbsent(s.line(2, "Gr\xfc\xdfe-2027\r\n", "secret find --value", "another encoding", "column 3"), "2027")
		s.line(0, "caf\xe9", "secret find --value", "latin")
		s.line(0, "\x01\xfe\n", "secret find --value", "binary")
		s.line(0, "\x02\xfe", "secret find --value", "^Not found")
	})
}

func TestSecretDiffFindsWhatNestedFieldsShare(t *testing.T) {
	withAppSite(t, func(_ *testing.T, s *appSite) {
		s.createSecrets("staging/a", `{"db":{"host":"s","password":"shared"},"users":[{"name":"a","token":"t"},1],"n":{"tok_Ab12cd34":1,"b":1}}`,
			"prod/a", `{"db":{"host":"p","password":"shared"},"users":[{"name":"b","token":"t"}],"n":{"tok_Ab12cd34":1}}`)
		s.line(0, "", "secret diff staging/ prod/ --same", `^SECRET.*\na +db.password +same\na +n\.\* +same\na +users\[0\].token +same\n$`)
		s.wantAbsent(s.line(0, "", "secret diff staging/a prod/a --json"), "password")
		s.line(0, "", "secret diff staging/a prod/a", `^FIELD.*\ndb +changed\nn +changed\nusers +changed\n$`)
	})
}

func TestCommandsRefuseTextInAnotherEncoding(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.kmsd(0, "team create pay --own pay/")
		const policy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"StringNotEquals":{"aws:UserAgent":"Zürich"}}}}`
		clean, latin := testtext.WriteFile(t, policy), testtext.WriteFile(t, strings.Replace(policy, "ü", "\xfc", 1))
		for line, code := range map[string]int{"policy check ": 1, "explain " + awstypes.TeamPrefix + "pay kms:ListAliases --session-policy ": 2} {
			s.line(0, "", line+clean)
			s.line(code, "", line+latin, "line 1, column 133: this is not valid UTF-8")
		}
		s.line(2, "{\"Description\":\"Z\xfcrich\"}", "api CreateKey", "not valid UTF-8")
	})
}

func TestPipedJSONKeepsItsNewline(t *testing.T) {
	withAppSite(t, func(_ *testing.T, s *appSite) {
		s.line(0, "{\"A\":\"1\"}\n", "secret put db", "^Stored")
		s.wantSecret("db", "{\"A\":\"1\"}\n")
		s.line(2, "{hunter2}\n", "secret put password", "--trim-newline")
	})
}

func TestSecretFindSaysWhatItMissed(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.createSecrets("pay/a", "v", "pay/deleted", "v", "web/a", "v")
		s.newSecret("pay/locked", s.key)
		s.all(0, "secret delete pay/deleted --yes", "key disable shop --yes", "team create pay --own pay/")
		s.as(s.kmsd(0, "user create bob --team pay"), func() {
			s.line(1, "v", "secret find --value", `^SECRET.*\npay/a +-\nkmsd: the result is incomplete`,
				`Not searched: 1 secret that you may not read: "web/a"`, `1 secret pending deletion: "pay/deleted"`, `cannot decrypt: "pay/locked"`)
			s.line(1, "v", "secret find web/ --value --json", `"name": "web/a",\s+"reason": "AccessDeniedException"`)
			s.line(0, "v", "secret find pay/a --file -", "pay/a")
			s.line(1, "", "secret diff pay/ web/", `Not compared: 1 secret that you may not read: "web/a"`)
		})
		s.wantAbsent(s.kmsd(0, "audit search --denied"), "web/a")
		s.asUserDenied(`["secretsmanager:BatchGetSecretValue"]`, func() { s.line(0, "v", "secret find web/ --value", "web/a") })
		s.asUserDenied(`["secretsmanager:ListSecrets"]`, func() { s.line(3, "v", "secret find web/ --value", "ListSecrets") })
	})
}

func TestSecretFindReadsInBatchesAndOutlastsThrottling(t *testing.T) {
	sweep.Long(t)
	withAppSite(t, func(t *testing.T, s *appSite) {
		for i := range 130 {
			s.createSecrets(fmt.Sprintf("p/%03d", i), fmt.Sprintf("<%d>", i))
		}
		var batches, singles atomic.Int32
		var throttledUntil time.Time
		flag := " --endpoint " + s.proxyThrough(func(_ string, node http.Handler, w http.ResponseWriter, r *http.Request) {
			switch _, action, _ := strings.Cut(r.Header.Get("X-Amz-Target"), "."); {
			case action == "BatchGetSecretValue" && time.Now().Before(throttledUntil):
				http.Error(w, `{"__type":"ThrottlingException"}`, http.StatusBadRequest)
				return
			case action == "BatchGetSecretValue":
				batches.Add(1)
			case action == "GetSecretValue":
				singles.Add(1)
			}
			node.ServeHTTP(w, r)
		})
		throttledUntil = time.Now().Add(15 * time.Second)
		s.line(0, "<129>", "secret find p/ --value"+flag, `^SECRET.*\np/129 +-\n`, "waiting up to")
		if batches.Load() != 7 || singles.Load() != 0 {
			t.Errorf("got %d batches and %d single reads, want 7 and 0", batches.Load(), singles.Load())
		}
		throttledUntil = time.Now().Add(time.Hour)
		s.wantAbsent(s.line(1, "<129>", "secret find p/ --value"+flag), "Not found")
	})
}

func TestSecretDiffOfPrefixes(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		s.createSecrets(
			"s/env", `{"A":"hunter2","B":1,"C":1}`, "p/env", `{"A":"hunter2","B":2,"D":1}`,
			"s/plain", "hunter2", "p/plain", "hunter2", "s/token", "1", "p/token", "2", "s/new", "1", "p/old", "1", "s/gone", "1")
		s.kmsd(0, "secret delete s/gone --yes")
		s.line(0, "", "secret diff s/ p/",
			`^SECRET.*\nenv +B +changed\nenv +C +only in s/\nenv +D +only in p/\nnew +- +only in s/\nold +- +only in p/\ntoken +- +changed\n$`)
		s.line(0, "", "secret diff s/ p/ --same", `^SECRET.*\nenv +A +same\nplain +- +same\n$`)
		s.wantAbsent(s.line(0, "", "secret diff s/ p/ --json", `"same": \[\s+"A"`, `"removed": \[\s+"s/new"`), "hunter2")
		s.line(0, "", "secret diff p/ p/", `^Nothing differs in 4 pairs`)
		s.line(0, "", "secret diff s/t p/t --prefixes --same", `^Nothing is the same in 1 pair`)
		s.line(0, "", "secret diff s/env p/env --same", `^FIELD.*\nA +same\n$`)
		s.line(0, "", "secret diff s/plain p/plain --same", `^The values are the same`)
		s.line(0, "3", "secret put p/env --field B")
		s.line(0, "", "secret diff p/env --same", `^FIELD.*\nA +same\nD +same\n$`)

		s.line(3, "", "secret diff x/ y/", "nothing was compared")
		s.line(3, "", "secret diff s/ typo/ --same", "nothing was compared")
		s.line(3, "", "secret diff typo/ s/ --same", "nothing was compared")
		s.line(0, "", "secret diff s/ new/", "env +- +only in s/")
		s.line(3, "", "secret diff s/ p/env", "another prefix")
		s.line(2, "", "secret diff s/ --prefixes", "another prefix")
		s.createSecrets("p/gone", "1")
		s.line(1, "", "secret diff s/ p/", `Not compared: 1 secret pending deletion: "s/gone"`)
	})
}

func TestSecretDiffHidesANameThatIsPartOfAValue(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const wrapped = `{"A":"1","hunter2hunter2":"="}`
		s.createSecrets("a/env", `{"A":"1"}`, "b/env", wrapped, "c/env", wrapped)
		for _, arguments := range []string{"a/env b/env", "b/env a/env --json", "a/ b/", "b/ c/ --same", "b/ c/ --json"} {
			s.wantAbsent(s.line(0, "", "secret diff "+arguments, "last line of a base64 value"), "hunter2")
		}
		s.createSecrets("empty", `{"replicaPassword":""}`, "filled", `{"replicaPassword":"x"}`)
		s.line(0, "", "secret diff empty filled", "replicaPassword +changed")
	})
}

func TestSecretDiffPrefersRealNames(t *testing.T) {
	withAppSite(t, func(t *testing.T, s *appSite) {
		const ofSecrets = `^FIELD.*\nA +changed\n`
		s.createSecrets("a/", `{"A":1}`, "b/", `{"A":2}`)
		s.line(0, "", "secret diff a/ b/", ofSecrets+"$")
		s.asUserWith("reader", []string{"secretsmanager:GetSecretValue"}, func() {
			s.line(0, "", "secret diff a/ b/", ofSecrets+"$")
			s.line(3, "", "secret diff a/ c/", "ListSecrets")
		})
		s.createSecrets("a/x", "1")
		s.line(0, "", "secret diff a/ b/", ofSecrets, "add --prefixes")
		s.line(0, "", "secret diff a/ b/ --prefixes", `^SECRET.*\na/ +A +changed\nx +- +only in a/\n$`)
	})
}
