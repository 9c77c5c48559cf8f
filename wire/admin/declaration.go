package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strings"
)

// An Effect says what an operation does, and so whether a client may send it again.
type Effect uint8

// The effects.
const (
	// Writes changes something, and takes effect again if it is sent again.
	Writes Effect = iota
	// WritesOnce changes something, but only once for each invocation ID.
	WritesOnce
	// SignsIn is a step of signing in. It replaces nothing, so it can be sent again like a read.
	SignsIn
	// Reads changes nothing.
	Reads
)

// Changes reports whether a call that got no answer may have changed something that its caller must know about.
func (e Effect) Changes() bool { return e == Writes || e == WritesOnce }

// Callers says which credential an operation needs. Its permission is in its descriptor.
type Callers uint8

// The kinds of callers.
const (
	// Signed calls need a signature everywhere.
	Signed Callers = iota
	// Local calls need no signature on a node's admin socket.
	Local
	// LocalOrSigned is like Local, but a client that has a credential signs there too, so that the audit
	// record names the person.
	LocalOrSigned
	// WithToken calls are not signed. A token in the request identifies the caller.
	WithToken
	// Public calls need no credential.
	Public
)

// A Declaration is what the server and its clients must agree on about an operation.
type Declaration struct {
	// Name is the operation's name in audit records and metrics.
	Name   string
	Method string
	// Path can have one variable, which names a member of the request: /v1/tokens/{tokenId}.
	Path              string
	Effect            Effect
	Callers           Callers
	Request, Response reflect.Type
}

// An Op is a Declaration whose request and response the compiler checks.
type Op[In, Out any] struct{ *Declaration }

// Operations lists all declarations, in the order of operations.go.
var Operations []*Declaration

// declare adds an operation to Operations. route is the method, a space and the path.
func declare[In, Out any](name, route string, effect Effect, callers Callers) Op[In, Out] {
	d := &Declaration{Name: name, Effect: effect, Callers: callers, Request: reflect.TypeFor[In](), Response: reflect.TypeFor[Out]()}
	d.Method, d.Path, _ = strings.Cut(route, " ")
	Operations = append(Operations, d)
	return Op[In, Out]{d}
}

// IsBoolean reports whether a member of the request is a boolean. In a URL, all other members are strings.
func (d *Declaration) IsBoolean(member string) bool {
	for _, field := range reflect.VisibleFields(d.Request) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name == member {
			return field.Type == reflect.TypeFor[bool]() || field.Type == reflect.TypeFor[*bool]()
		}
	}
	return false
}

// Encode returns the escaped path, with its query, and the body of a call. in may be nil if no member is set.
// A request is in the URL if the method has no body or the path has a variable, and otherwise in the body.
func (o Op[In, Out]) Encode(in *In) (path string, body []byte, err error) {
	if in == nil {
		in = new(In)
	}
	if body, err = json.Marshal(in); err != nil {
		return "", nil, fmt.Errorf("encoding a request: %w", err)
	}
	if o.Method != http.MethodGet && o.Method != http.MethodDelete && !strings.Contains(o.Path, "{") {
		return o.Path, body, nil
	}
	path, err = o.withMembers(body)
	return path, nil, err
}

// withMembers returns the path with the members of a JSON object in its variable and its query.
func (d *Declaration) withMembers(object []byte) (string, error) {
	var members map[string]any
	if err := json.Unmarshal(object, &members); err != nil {
		return "", fmt.Errorf("encoding a request: %w", err)
	}
	path, query := d.Path, url.Values{}
	for name, value := range members {
		switch variable, text := "{"+name+"}", fmt.Sprint(value); {
		case strings.Contains(d.Path, variable):
			path = strings.Replace(d.Path, variable, url.PathEscape(text), 1)
		case value != nil && value != false:
			query.Set(name, text)
		}
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return path, nil
}
