package admin_test

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/admin"
)

// members returns the types of a request's members, by name.
func members(request reflect.Type) map[string]reflect.Type {
	types := map[string]reflect.Type{}
	for _, field := range reflect.VisibleFields(request) {
		if !field.Anonymous {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			types[name] = field.Type
		}
	}
	return types
}

// list returns a JSON list of n equal elements.
func list(element string, n int) string {
	return "[" + strings.Repeat(element+",", n-1) + element + "]"
}

func TestDecodeAccepts(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]any{
		`{"uses":7.0,"ttlSeconds":70e-1}`:        &admin.CreateJoinTokenRequest{Uses: new(7), TTLSeconds: new(7)},
		`{"clusterBytes":1099511627776}`:         &admin.SetConfigRequest{ClusterBytes: new(1 << 40)},
		`{"since":1700000000.999,"until":1.8e9}`: &admin.SearchAuditRequest{Since: new(int64(1_700_000_000)), Until: new(int64(1_800_000_000))},
		`{"user":"ann"}`:                         &admin.SearchAuditRequest{User: new("ann")},
		`{"subject":"s","issuer":null}`:          &admin.BlockSubjectRequest{Subject: "s"},
		`{"token":"secret"}`:                     &admin.ConsoleLoginRequest{Token: "secret"},
		`{"policy":""}`:                          &admin.CheckKeyPolicyRequest{},
		`{"xksRoutes":` + list(`{}`, 50) + `}`:   &admin.SetConfigRequest{Routes: make([]admin.Route, 50)},

		`{"rotationFunctions":` + list(`{}`, 100) + `}`:    &admin.SetConfigRequest{RotationFunctions: make([]admin.RotationFunction, 100)},
		`{"checks":` + list(`{"action":"a:b"}`, 100) + `}`: &admin.CheckAccessRequest{Checks: slices.Repeat([]admin.AccessCheck{{Action: "a:b"}}, 100)},
		`{"keyId":"k","who":` + list(`{"kind":"app","name":"a"}`, 100) + `}`: &admin.ChangeKeySharesRequest{
			KeyID: "k", Who: slices.Repeat([]admin.ShareHolder{{Kind: "app", Name: "a"}}, 100),
		},
		`{"restore":"` + memberID + `","part":0,"records":"YQ==","chunked":true}`: &admin.StageBackupRequest{
			Restore: memberID, Part: new(0), Records: []byte("a"), Chunked: new(true),
		},
	} {
		got, input := fresh(want), []byte(body)
		if err := admin.Decode(input, got); err != nil || string(input) != body {
			t.Errorf("%.80s: got %v, and the body %.80s", body, err, input)
		}
		clear(input) // the request must not refer to it
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%.80s (-want +got):\n%s", body, diff)
		}
	}
}

func TestDecodeRefuses(t *testing.T) {
	t.Parallel()
	const (
		invalid   = "the request body is not valid JSON"
		unknown   = "Payload contains an unknown member"
		duplicate = "Payload contains a duplicate member"
		scalar    = "Unexpected value type in payload"
		notNull   = "' failed to satisfy constraint: Member must not be null"
	)
	for request, bodies := range map[any]map[string]string{
		new(admin.SetConfigRequest): {
			`null`: scalar, ` `: invalid, `{}{}`: invalid, `{"throttle":"\ud800"}`: invalid, "{\"throttle\":\"\xff\"}": invalid,
			`{"Throttle":"off"}`: unknown, `{"xksRoutes":[{"Name":"a"}]}`: unknown, `{"rotationFunctions":[{"a":1}]}`: unknown,
			`{"throttle":null,"throttle":"off"}`: duplicate, `{"xksRoutes":[{"name":"a","n\u0061me":"a"}]}`: duplicate,
			`{"xksRoutes":[ 1 ]}`: scalar, `{"regions":"a"}`: scalar,

			`{"regions": {}}`:                               "Start of structure or map found where not expected",
			`{"xksRoutes":[{"name": true}]}`:                "TRUE_VALUE cannot be converted to String",
			`{"regions":[null]}`:                            "[Member must not be null]",
			`{"regions":` + list(`""`, 10_001) + `}`:        "Too many elements in payload",
			`{"xksRoutes":` + list(`{}`, 51) + `}`:          "Payload contains too many routes",
			`{"rotationFunctions":` + list(`{}`, 101) + `}`: "Payload contains too many rotation functions",
			`{}` + strings.Repeat(" ", 1<<20):               "Payload is too large",
		},
		new(admin.CheckAccessRequest): {
			``:                                      "Value null at 'checks" + notNull,
			`{"checks":[null]}`:                     "Value null at 'checks.1.member.action" + notNull,
			`{"checks":[{"action":"a:b","new":1}]}`: "NUMBER_VALUE cannot be converted to Boolean",
			`{"checks":` + list(`{"action":"a:b"}`, 101) + `}`: "Payload contains too many checks",
		},
		new(admin.CheckKeySharesRequest): {
			`{"keyId":"","who":[{"kind":"app","name":"a"}]}`:                     "Value null at 'keyId" + notNull,
			`{"keyId":"k","who":` + list(`{"kind":"app","name":"a"}`, 101) + `}`: "Payload contains too many holders",
		},
		new(admin.SearchAuditRequest): {
			`{"since":253402300800}`: "NUMBER_VALUE cannot be converted to milliseconds since epoch",
			`{"PersonFilter":{}}`:    unknown,
		},
		new(admin.RestoreKeyRequest): {
			`{"key":"YQ\n=="}`: "Payload holds a blob that is not valid base64",
			`{"key":[97]}`:     "Start of list found where not expected",
		},
		new(admin.CreateKeyStoreRequest): {`{"name":"a"}`: "Value null at 'keys" + notNull},
		new(admin.KeyMaterialsRequest):   {`{"keyId":"k"}`: "Value null at 'keyMaterialIds" + notNull},
		new(admin.ConsoleLoginRequest):   {`{"token":null}`: "Value null at 'token" + notNull},
	} {
		for body, want := range bodies {
			if err := admin.Decode([]byte(body), request); err == nil || !strings.HasSuffix(err.Error(), want) {
				t.Errorf("%.80s: got %v, want %s", body, err, want)
			}
			if !reflect.ValueOf(request).Elem().IsZero() {
				t.Fatalf("%.80s: refused and kept: %+v", body, request)
			}
		}
	}
}

// Package json accepts any field, so this test notices a member that its request's check has left out.
func TestEveryMemberHasALimit(t *testing.T) {
	t.Parallel()
	elsewhere := map[string]string{
		"RestoreBackupRequest.seen":        "any log index is valid",
		"RestoreBackupRequest.backupIndex": "any log index is valid",
		"ConsoleLoginRequest.token":        "is only compared",
		"ListOwnTeamsRequest.token":        "the verifier limits it",
		"SetSignOnRequest.scopes":          "the handler limits it",
		"SetSignOnRequest.origins":         "the handler limits it",
	}
	long := `"` + strings.Repeat("a", 400_000) + `"`
	tooLarge := map[reflect.Type]string{
		reflect.TypeFor[string](): long, reflect.TypeFor[*string](): long, reflect.TypeFor[wire.SensitiveString](): long,
		reflect.TypeFor[[]byte](): long, reflect.TypeFor[[]string](): list(`"a"`, 1000),
		reflect.TypeFor[int](): `1e17`, reflect.TypeFor[*int](): `1e17`,
	}
	for _, op := range admin.Operations {
		for name, typ := range members(op.Request) {
			member := op.Request.Name() + "." + name
			if tooLarge[typ] == "" || elsewhere[member] != "" {
				continue
			}
			err := admin.Decode(fmt.Appendf(nil, `{%q:%s}`, name, tooLarge[typ]), reflect.New(op.Request).Interface())
			if !strings.Contains(fmt.Sprint(err), " at '"+name+"' failed") {
				t.Errorf("%s has no limit: %.200v", member, err)
			}
		}
	}
}

// The errors of package json quote names and values. Only a violated constraint may show its value.
func TestMalformedBodiesAreNotQuoted(t *testing.T) {
	t.Parallel()
	values := []string{
		`"canary!"`, `31337.0001`, `canary`, `"canary`, `"canary\x"`, "\"canary\xff\"", `["canary"]`, `[["canary"]]`, `[{"canary":"canary"}]`,
		`{"canary":"canary"}`, `{"canary":null}`, `{"canary":1,"canary":1}`, `{"canary":[],"CANARY":[]}`, `{"canary":[31337]}`,
	}
	for _, op := range admin.Operations {
		types := members(op.Request)
		types["canary"] = nil
		for name, typ := range types {
			for _, value := range values {
				body := fmt.Appendf(nil, `{%q:%s}`, name, value)
				err := admin.Decode(body, reflect.New(op.Request).Interface())
				_, isConstraint := errors.AsType[*wire.ConstraintError](err)
				isText := typ == reflect.TypeFor[string]() || typ == reflect.TypeFor[*string]() || typ == reflect.TypeFor[[]string]()
				if err == nil || (isConstraint && isText) {
					continue
				}
				wantKind(t, err)
				if text := strings.ToLower(fmt.Sprintf("%v %#v", err, err)); strings.Contains(text, "canary") || strings.Contains(text, "31337") {
					t.Errorf("%s %s: got %v", op.Name, body, err)
				}
			}
		}
	}
}

// It is not parallel, because it counts the allocations of the whole process.
func TestLongListsAreNotCollected(t *testing.T) {
	for request, names := range map[any][]string{
		new(admin.SetConfigRequest):       {"xksRoutes", "rotationFunctions", "regions"},
		new(admin.CheckAccessRequest):     {"checks"},
		new(admin.ChangeKeySharesRequest): {"who"},
	} {
		for _, name := range names {
			body := fmt.Appendf(nil, `{%q:%s}`, name, list(`null`, 200_000))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := admin.Decode(body, request)
			runtime.ReadMemStats(&after)
			if used := after.TotalAlloc - before.TotalAlloc; err == nil || used > 2*uint64(len(body)) {
				t.Errorf("%s: %d bytes for a body of %d, and the error %v", name, used, len(body), err)
			}
		}
	}
}
