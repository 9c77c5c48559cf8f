package admin

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"reflect"

	"github.com/kmsd/kmsd/wire"
)

var (
	errUnknown   = &wire.SerializationError{Message: "Payload contains an unknown member"}
	errDuplicate = &wire.SerializationError{Message: "Payload contains a duplicate member"}
)

// Decode reads a body into request, a pointer to an empty request of this package, and runs its method
// check if it has one. An empty body means {}. The error is a *wire.SerializationError or a
// *wire.ConstraintError, and the request is then left empty.
func Decode(body []byte, request any) error {
	err := unmarshal(body, request)
	if checked, ok := request.(interface{ check(*wire.Checker) }); ok && err == nil {
		var c wire.Checker
		checked.check(&c)
		err = c.Err()
	}
	if err != nil {
		reflect.ValueOf(request).Elem().SetZero()
	}
	return err
}

func unmarshal(body []byte, request any) error {
	// Like any other request, the body must be a single object of limited size and depth.
	r := wire.NewReader(body)
	r.Skip()
	if err := r.Err(); err != nil || len(body) == 0 {
		return err
	}
	// json.Unmarshal would leave tokens and unseal shares in the string cache of a pooled decoder.
	d := jsontext.NewDecoder(bytes.NewBuffer(body))
	if err := json.UnmarshalDecode(d, request, json.RejectUnknownMembers(true), json.WithUnmarshalers(unmarshalers)); err != nil {
		return fixedError(err, body)
	}
	return nil
}

// fixedError replaces an error of package json, which quotes the body, with one that has a fixed text.
func fixedError(err error, body []byte) error {
	if own, ok := errors.AsType[*wire.SerializationError](err); ok {
		return own
	}
	if errors.Is(err, json.ErrUnknownName) {
		return errUnknown
	}
	if errors.Is(err, jsontext.ErrDuplicateName) {
		return errDuplicate
	}
	if wrong, ok := errors.AsType[*json.SemanticError](err); ok {
		if err := typeError(body[wrong.ByteOffset:], wrong.GoType); err != nil {
			return err
		}
	}
	return &wire.SerializationError{}
}

// typeError returns the error that AWS's operations have for a value that does not fit its type.
func typeError(value []byte, t reflect.Type) error {
	r := wire.NewValueReader(value)
	switch {
	case t.Kind() == reflect.String:
		r.Text()
	case t.Kind() == reflect.Bool:
		r.Bool()
	case t == reflect.TypeFor[[]byte]():
		r.Blob()
	case t.Kind() == reflect.Slice:
		r.Array()
	default:
		r.Object()
	}
	return r.Err()
}

// requiredText checks a string that must be present. An empty one counts as absent.
func requiredText(c *wire.Checker, name, v string, rule *wire.TextRule) {
	c.Required(name, v != "")
	if v != "" {
		c.OptionalText(name, &v, rule)
	}
}
