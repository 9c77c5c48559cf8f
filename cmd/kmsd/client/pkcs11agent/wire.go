package pkcs11agent

import (
	"bytes"
	"encoding/binary"
	"math"
)

// A reader decodes a request's arguments. Once they have run out, it returns zeros.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) take(size int) []byte {
	if size < 0 || size > len(r.rest) {
		r.failed, r.rest = true, nil
		return nil
	}
	taken := r.rest[:size]
	r.rest = r.rest[size:]
	return taken
}

func (r *reader) number(size int) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *reader) bool() bool     { return r.number(1) != 0 }
func (r *reader) uint32() uint32 { return uint32(r.number(4)) }
func (r *reader) ulong() uint64  { return r.number(8) }

// length reads the size of an array or of the client's buffer. The largest number means that it is null or empty.
func (r *reader) length() int {
	if n := r.uint32(); n != math.MaxUint32 {
		return int(min(n, math.MaxInt32))
	}
	return 0
}

func (r *reader) bytes() []byte { return r.take(r.length()) }

// values are the encoded results of a function.
type values []byte

func (v values) uint32(n uint32) values { return binary.BigEndian.AppendUint32(v, n) }
func (v values) bytes(b []byte) values  { return append(v.uint32(uint32(len(b))), b...) }

func (v values) ulongs(numbers ...uint64) values {
	for _, n := range numbers {
		v = binary.BigEndian.AppendUint64(v, n)
	}
	return v
}

func (v values) version(major, minor byte) values { return append(v, major, minor) }

// text adds a field of a fixed width, padded with spaces.
func (v values) text(s string, width int) values {
	return v.bytes(append([]byte(s), bytes.Repeat([]byte{' '}, width-len(s))...))
}

// An array begins with one of these. The client turns sizeOnly into CKR_BUFFER_TOO_SMALL if the program has given a buffer.
const sizeOnly, withContent = 0, 1

// list encodes numbers for a buffer that has room for some of them.
func list(numbers []uint64, room int) values {
	if room < len(numbers) {
		return values{sizeOnly}.uint32(uint32(len(numbers)))
	}
	return values{withContent}.uint32(uint32(len(numbers))).ulongs(numbers...)
}

// A response is what a function returns. If later is set, it waits for the network and returns the real response.
type response struct {
	function uint32
	format   string
	values   values
	later    func() response
}

func success(v values) response { return response{values: v} }

// failure returns an error, which is encoded as the result of function 0.
func failure(code uint64) response { return response{format: "u", values: values(nil).ulongs(code)} }

// of names the function and the format of a successful response.
func (r response) of(function uint32, format string) response {
	switch {
	case r.later != nil:
		return response{later: func() response { return r.later().of(function, format) }}
	case r.format == "":
		r.function, r.format = function, format
	}
	return r
}
