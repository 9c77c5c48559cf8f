package fastpath

import (
	"bufio"
	"math/rand/v2"
	"net/http"
	"reflect"
	"strings"
	"testing"
)

const usualHead = "POST / HTTP/1.1\r\nHost: kms\r\nX-Amz-Target: TrentService.Encrypt\r\namz-sdk-request: attempt=1; max=3\r\n" +
	"Connection: keep-alive\r\nContent-Length: 2\r\n\r\n"

// ambiguousFields are lines that two parsers of HTTP could read differently (RFC 9112, §5, §6.3 and §11.2).
var ambiguousFields = []string{
	"Transfer-Encoding: chunked", "transfer-encoding: identity", "Transfer-Encoding : chunked", "Transfer_Encoding: chunked",
	"Content-Length: 2", "content-length: 3", "Host: kms", "Host: other", " folded", "\tfolded", "A: b\nContent-Length: 3", "A: b\rc",
	"A:b", "A:  b", "A: b ", "A: ", ": b", "A", "A: \x00", "A: \x7f", "Ä: b", "Expect: 100-continue", "Upgrade: h2c", "Pragma: no-cache",
	"Trailer: A", "Connection: close",
}

func isEncrypt(h http.Header) bool { return h.Get("X-Amz-Target") == "TrentService.Encrypt" }

// compareHeads fails if the fast path parses text differently from net/http. It reports whether the
// fast path accepts it.
func compareHeads(t *testing.T, before, text string) bool {
	h := head{eligible: isEncrypt, host: "kms", header: http.Header{}}
	h.parse([]byte(before))
	size := h.parse([]byte(text))
	if size == 0 {
		return false
	}
	rest := strings.NewReader(text)
	in := bufio.NewReader(rest)
	r, err := http.ReadRequest(in)
	if err != nil {
		t.Fatalf("%q: net/http says %v", text, err)
	}
	got := []any{size, h.header, h.length, "POST", "/", "HTTP/1.1", "kms", false, 0}
	want := []any{len(text) - rest.Len() - in.Buffered(), r.Header, r.ContentLength, r.Method, r.RequestURI, r.Proto, r.Host, r.Close, len(r.TransferEncoding)}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%q: got %v, net/http has %v", text, got, want)
	}
	return true
}

func withField(line string) string { return strings.TrimSuffix(usualHead, "\r\n") + line + "\r\n\r\n" }

// FuzzParse checks that net/http parses every request that the fast path accepts in the same
// way, whatever the fast path has parsed before.
func FuzzParse(f *testing.F) {
	f.Add("", usualHead+"{}")
	for _, line := range ambiguousFields {
		f.Add(withField("A: b"), withField(line))
	}
	f.Fuzz(func(t *testing.T, before, text string) { compareHeads(t, before, text) })
}

func TestAmbiguousHeadersAreLeftToNetHTTP(t *testing.T) {
	t.Parallel()
	var heads []string
	for _, line := range ambiguousFields {
		heads = append(heads, withField(line))
	}
	for _, length := range []string{"0", "02", "+2", "-2", "2, 2", "0x2", "1_0", "16385", "18446744073709551618"} {
		heads = append(heads, strings.Replace(usualHead, "Length: 2", "Length: "+length, 1))
	}
	heads = append(heads, strings.Replace(usualHead, ".Encrypt", ".ListKeys", 1)) // not eligible
	for _, text := range heads {
		if compareHeads(t, text, text) {
			t.Errorf("the fast path accepts %q", text)
		}
	}
}

// TestMutatedHeadersParseAsInNetHTTP changes the usual head at random, the same way in each run.
func TestMutatedHeadersParseAsInNetHTTP(t *testing.T) {
	t.Parallel()
	random, before, read := rand.New(rand.NewPCG(1, 2)), "", 0
	parts := append([]string{"", "\r", "\n", "\r\n", " ", "\t", ":", "-", "0", "a", "Z"}, ambiguousFields...)
	const runs = 50_000
	for range runs {
		text := usualHead + "{}"
		for range 1 + random.IntN(2) {
			at := random.IntN(len(text))
			text = text[:at] + parts[random.IntN(len(parts))] + text[at+random.IntN(2):]
		}
		if compareHeads(t, before, text) {
			read++
		}
		before = text
	}
	if read < runs/50 {
		t.Errorf("only %d heads were compared", read)
	}
}
