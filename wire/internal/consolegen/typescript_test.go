package main

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/admin"
)

type empty struct{}

type request struct {
	Names []string `json:"names"`
	Extra *empty   `json:"extra"`
}

type paging struct {
	Marker *string `json:"marker,omitempty"`
}

type sample struct {
	paging
	Name     string               `json:"name"`
	Count    int64                `json:"count,omitempty"`
	Flag     *bool                `json:"flag"`
	Always   time.Time            `json:"always,omitempty"`
	Ended    time.Time            `json:"ended,omitzero"`
	Blob     []byte               `json:"blob"`
	Raw      json.RawMessage      `json:"raw"`
	Token    wire.SensitiveString `json:"token"`
	Rates    []admin.Rate         `json:"rates,omitempty"`
	Children []*sample            `json:"children"`
	Context  map[string][]string  `json:"context,omitempty"`
	Skipped  chan int             `json:"-"`
}

func generateFor(response reflect.Type) (string, error) {
	op := admin.Declaration{Name: "Try", Method: "POST", Path: "/v1/try", Effect: admin.WritesOnce, Request: reflect.TypeFor[request](), Response: response}
	return generate([]*admin.Declaration{&op})
}

// The expected types follow the documentation of encoding/json.Marshal.
func TestGenerateDescribesTheJSON(t *testing.T) {
	t.Parallel()
	const want = header + `export const Try: client.Operation<request, sample> = { method: 'POST', path: '/v1/try', effect: 'WritesOnce' };

export interface empty {
  [none: string]: never;
}

export interface request {
  names: string[];
  extra: empty;
}

export interface sample {
  marker?: string;
  name: string;
  count?: number;
  flag: boolean | null;
  always: string;
  ended?: string;
  blob: string | null;
  raw: unknown;
  token: string;
  rates?: number[];
  children: (sample | null)[] | null;
  context?: { [key: string]: string[] | null };
}
`
	if got, err := generateFor(reflect.TypeFor[sample]()); err != nil || got != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
}

func TestGenerateRefusesWhatItCannotDescribe(t *testing.T) {
	t.Parallel()
	type empty struct{}
	type untagged struct{ Name string }
	type optional struct{ *paging }
	type shadowing struct {
		paging
		Other string `json:"marker"`
	}
	type quoted struct {
		Count int `json:"count,string"`
	}
	for _, c := range []struct {
		value any
		want  string
	}{
		{netip.Addr{}, "it encodes itself"},
		{[]any{}, "not supported"},
		{map[int]string{}, "not supported"},
		{struct{}{}, "not supported"},
		{empty{}, "same name"},
		{untagged{}, "Name needs a JSON name"},
		{optional{paging: nil}, "paging needs a JSON name"},
		{shadowing{}, "Other needs a JSON name"},
		{quoted{}, "unsupported option string"},
	} {
		if _, err := generateFor(reflect.TypeOf(c.value)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%T: got %v, want %q", c.value, err, c.want)
		}
	}
}

func TestCheckRejectsAStaleFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "admin.gen.ts")
	if err := run(file, false); err != nil {
		t.Fatal(err)
	}
	if err := run(file, true); err != nil {
		t.Errorf("a fresh file: %v", err)
	}
	if err := os.WriteFile(file, []byte(header), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := run(file, true); err == nil {
		t.Error("a stale file passed the check")
	}
}

// Some responses have a handwritten AppendJSON, but the generator sees only their fields.
func TestResponsesSendWhatTheirFieldsSay(t *testing.T) {
	t.Parallel()
	for _, op := range admin.Operations {
		for _, depth := range []int{0, 6} {
			response := reflect.New(op.Response)
			fill(response.Elem(), depth)
			declared, err := json.Marshal(response.Interface())
			if err != nil {
				t.Fatal(err)
			}
			sent := response.Interface().(wire.Response).AppendJSON(nil)
			if !reflect.DeepEqual(shape(t, sent), shape(t, declared)) {
				t.Errorf("%s sends %s, but its fields say %s", op.Name, sent, declared)
			}
		}
	}
}

// fill sets everything in v that is at most depth levels down.
func fill(v reflect.Value, depth int) {
	switch kind := v.Kind(); {
	case depth == 0 || !v.CanSet():
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0)))
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field, depth-1)
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), depth-1)
	default:
		for _, text := range []string{`1`, `true`, `"a"`, `["a"]`, `[{}]`, `{"a":null}`} {
			if value := reflect.New(v.Type()); json.Unmarshal([]byte(text), value.Interface()) == nil {
				v.Set(value.Elem())
			}
		}
	}
}

// shape returns the members of an object, without the secrets that json.Marshal redacts.
// It counts an empty list as null, because the generated types allow both.
func shape(t *testing.T, object []byte) (members map[string]any) {
	if err := json.Unmarshal(object, &members); err != nil {
		t.Fatal(err)
	}
	for name, value := range members {
		if _, isText := value.(string); isText {
			members[name] = ""
		} else if list, isList := value.([]any); isList && len(list) == 0 {
			members[name] = nil
		}
	}
	return members
}
