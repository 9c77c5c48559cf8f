package admin

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"strings"

	"github.com/kmsd/kmsd/wire"
)

// unmarshalers say how requests differ from package json's defaults. One that returns
// errors.ErrUnsupported passes the value on to the next.
var unmarshalers = json.JoinUnmarshalers(
	atMost[*AccessCheck](maxAccessChecks, "Payload contains too many checks"),
	atMost[*ShareHolder](MaxShareHolders, "Payload contains too many holders"),
	atMost[*Route](MaxRoutes, "Payload contains too many routes"),
	atMost[*RotationFunction](maxRotationFunctions, "Payload contains too many rotation functions"),
	atMost[*Rate](MaxRates, "Payload contains too many rates"),
	atMost[any](wire.MaxElements, wire.MessageTooMany),
	json.UnmarshalFromFunc(unmarshalNullElement),
	json.UnmarshalFunc(unmarshalInt),
	json.UnmarshalFunc(unmarshalUnixSeconds),
	json.UnmarshalFromFunc(unmarshalRate),
	json.UnmarshalFromFunc(unmarshalContext),
)

// atMost limits the lists and maps of T while they are read. A check would come too late, because an
// element such as {} takes 30 times as much memory as JSON.
func atMost[T any](limit int64, message string) *json.Unmarshalers {
	return json.UnmarshalFromFunc(func(d *jsontext.Decoder, _ T) error {
		kind, read := d.StackIndex(d.StackDepth())
		if kind == '{' {
			read /= 2 // names and values
		}
		if read >= limit {
			return &wire.SerializationError{Message: message}
		}
		return errors.ErrUnsupported
	})
}

// unmarshalNullElement marks a null in a list of strings, so that Checker.Texts refuses it.
func unmarshalNullElement(d *jsontext.Decoder, v *string) error {
	if kind, _ := d.StackIndex(d.StackDepth()); kind != '[' || d.PeekKind() != 'n' {
		return errors.ErrUnsupported
	}
	*v = wire.Absent
	return d.SkipValue()
}

// unmarshalInt also accepts the forms 7.0 and 7e0. The request's check must limit the range.
func unmarshalInt(value []byte, v *int) error {
	r := wire.NewValueReader(value)
	if n := r.Long(); n != nil {
		*v = *n
	}
	return r.Err()
}

// unmarshalUnixSeconds reads every int64 as a time, and drops the fraction of a second.
func unmarshalUnixSeconds(value []byte, v *int64) error {
	r := wire.NewValueReader(value)
	if t := r.Time(); t != nil {
		*v = t.Unix()
	}
	return r.Err()
}

// unmarshalRate reads a value of SetConfigRequest.Rates.
func unmarshalRate(d *jsontext.Decoder, v *Rate) error {
	if name := d.StackPointer().LastToken(); len(name) > maxQuotaName {
		return &wire.SerializationError{Message: "Payload contains a quota whose name is too long"}
	}
	value, err := d.ReadValue()
	if err != nil {
		return err
	}
	if value.Kind() == 'n' {
		return &wire.SerializationError{Message: "Payload contains a rate that is null"}
	}
	r := wire.NewValueReader(value)
	if n := r.Thousandths(); n != nil {
		*v = Rate(*n)
	}
	return r.Err()
}

// unmarshalContext reads condition keys with their values, as ExplainRequest.Context describes them.
func unmarshalContext(d *jsontext.Decoder, v *map[string][]string) error {
	type plain map[string][]string // not matched by this function
	if err := json.UnmarshalDecode(d, (*plain)(v)); err != nil {
		return err
	}
	if len(*v) > MaxContextKeys {
		return &wire.SerializationError{Message: "Payload contains too many condition keys"}
	}
	folded := map[string]bool{}
	for key, values := range *v {
		if values == nil {
			return &wire.SerializationError{Message: "Payload contains a condition key whose values are null"}
		}
		folded[strings.ToLower(key)] = true
	}
	if len(folded) < len(*v) {
		return errDuplicate
	}
	return nil
}
