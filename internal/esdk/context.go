package esdk

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	reservedPrefix = "aws-crypto-"
	// publicKeyEntry is the context entry that holds a signed message's verification key.
	publicKeyEntry = reservedPrefix + "public-key"
)

// CheckContext reports whether a message can be written with this encryption context.
func CheckContext(context map[string]string) error {
	for key, value := range context {
		if strings.HasPrefix(key, reservedPrefix) {
			return fmt.Errorf("the encryption context key %q is reserved: it starts with %s", key, reservedPrefix)
		}
		if !utf8.ValidString(key) || !utf8.ValidString(value) {
			return fmt.Errorf("the encryption context entry %q is not valid UTF-8", key)
		}
	}
	if size := len(marshalContext(context)); size > math.MaxUint16 {
		return fmt.Errorf("the encryption context has %d bytes, and the limit is %d", size, math.MaxUint16)
	}
	return nil
}

// UserContext returns the encryption context without the entry that a signature adds.
func (h *Header) UserContext() map[string]string {
	context := maps.Clone(h.Context)
	delete(context, publicKeyEntry)
	return context
}

func marshalContext(context map[string]string) []byte {
	if len(context) == 0 {
		return nil
	}
	b := binary.BigEndian.AppendUint16(nil, uint16(len(context)))
	for _, key := range slices.Sorted(maps.Keys(context)) {
		b = appendField(b, key)
		b = appendField(b, context[key])
	}
	return b
}

// parseContext accepts the entries in any order, because the SDKs do not all sort them alike.
func parseContext(b []byte) (map[string]string, error) {
	context := map[string]string{}
	if len(b) == 0 {
		return context, nil
	}
	r := fieldReader{src: bytes.NewReader(b)}
	count := r.uint16()
	valid := count > 0
	for valid && len(context) < count {
		key, value := r.field(), r.field()
		_, duplicate := context[string(key)]
		valid = r.err == nil && !duplicate && utf8.Valid(key) && utf8.Valid(value)
		context[string(key)] = string(value)
	}
	if !valid || len(r.raw) != len(b) {
		return nil, corrupt("its encryption context is malformed")
	}
	return context, nil
}
