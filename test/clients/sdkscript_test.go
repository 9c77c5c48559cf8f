package clients_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
)

// script makes the calls of one service with any SDK. Each call goes to the next node.
type script struct {
	t       *testing.T
	do      func(*testing.T, call) reply
	service string
	region  string
	sdk     string // "debian" is Debian's boto3, which has no BatchGetSecretValue
	calls   int
	done    map[string]bool // operations that have succeeded
}

// TestSecretsSDKs runs all operations of Secrets Manager and Parameter Store with each SDK.
func TestSecretsSDKs(t *testing.T) {
	t.Parallel()
	type doer = func(*testing.T, call) reply
	sdks := map[string]func(t *testing.T, region string) doer{
		"go":     func(_ *testing.T, region string) doer { return goProgramIn(region) },
		"js":     func(t *testing.T, region string) doer { return startJavaScript(t, dev, region).do },
		"debian": func(t *testing.T, region string) doer { return startPython(t, dev, debianPython, region, false).do },
	}
	if path, ok := otherBoto3(); ok {
		sdks["python"] = func(t *testing.T, region string) doer { return startPython(t, dev, path, region, true).do }
	}
	for name, start := range sdks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			region := "us-" + name + "-1"
			do := start(t, region)
			for service, run := range map[string]func(*script){"secretsmanager": secretsScript, "ssm": parametersScript} {
				run(&script{t: t, do: do, service: service, region: region, sdk: name, done: map[string]bool{}})
			}
		})
	}
}

// newGoScript returns a script that uses the SDK for Go.
func newGoScript(t *testing.T, service, region string) *script {
	return &script{t: t, do: goProgramIn(region), service: service, region: region, done: map[string]bool{}}
}

func (s *script) send(operation string, params object, pageSize int) reply {
	s.t.Helper()
	s.calls++
	r := s.do(s.t, call{Endpoint: dev.endpoints[s.calls%nodes], Service: s.service, Operation: operation, Params: params, Paginate: pageSize})
	if r.Refusal == nil {
		s.done[operation] = true
	}
	return r
}

// ok makes a call that succeeds, and checks the members that want names. A nil member must be absent.
func (s *script) ok(operation string, params, want object) object {
	s.t.Helper()
	r := s.send(operation, params, 0)
	if r.Refusal != nil {
		s.t.Fatalf("%s %v: %+v", operation, params, *r.Refusal)
	}
	if want != nil {
		expect(s.t, operation, want, project(want, r.Result))
	}
	return r.Result
}

// fails makes a call that raises the SDK's own type for the code, with a message that contains text.
func (s *script) fails(operation string, params object, code, text string) {
	s.t.Helper()
	got := s.send(operation, params, 0).Refusal
	if got == nil || got.Type != code || got.Code != code || !strings.Contains(got.Message, text) {
		s.t.Fatalf("%s %v: got %+v, want %s: %s", operation, params, got, code, text)
	}
}

// pages runs a paginator with one entry per page, and checks one member of the entries, in any order.
func (s *script) pages(operation string, params object, list, member string, want ...string) {
	s.t.Helper()
	r := s.send(operation, params, 1)
	var got []string
	for _, page := range r.Pages {
		entries, _ := page.(object)[list].([]any)
		for _, entry := range entries {
			got = append(got, entry.(object)[member].(string))
		}
	}
	if r.Refusal != nil || len(r.Pages) < len(want) {
		s.t.Fatalf("%s: %d pages, %+v", operation, len(r.Pages), r.Refusal)
	}
	same(s.t, operation, slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got)))
}

// covered fails unless n different operations have succeeded.
func (s *script) covered(n int) {
	s.t.Helper()
	if len(s.done) != n {
		s.t.Errorf("want %d operations of %s, ran %v", n, s.service, slices.Sorted(maps.Keys(s.done)))
	}
}

// project returns the members of got that want names, at every level.
func project(want, got any) any {
	switch want := want.(type) {
	case object:
		if got, ok := got.(object); ok {
			members := object{}
			for name := range want {
				members[name] = project(want[name], got[name])
			}
			return members
		}
	case []any:
		if got, ok := got.([]any); ok && len(got) == len(want) {
			list := []any{}
			for i := range want {
				list = append(list, project(want[i], got[i]))
			}
			return list
		}
	}
	return got
}

func listOf(entries ...any) []any { return append([]any{}, entries...) }

func tagList(key, value string) []any { return listOf(object{"Key": key, "Value": value}) }

// resourcePolicy returns a resource policy with one statement.
func resourcePolicy(principal, action, resource string) string {
	statement := object{"Effect": "Allow", "Principal": object{"AWS": principal}, "Action": action, "Resource": resource}
	text, _ := json.Marshal(object{"Version": "2012-10-17", "Statement": listOf(statement)}) // strings always encode
	return string(text)
}
