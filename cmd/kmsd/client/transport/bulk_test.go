package transport

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kmsd/kmsd/wire/admin"
)

const (
	okHead   = "HTTP/1.1 200 OK\r\n" + RequestIDHeader + ": 1\r\n"
	bulkBody = "\r\nbulk"
)

func refusalWith(code string) string {
	return fmt.Sprintf("HTTP/1.1 400 Bad Request\r\n\r\n{\"__type\":%q}", code)
}

// A fixedResponse answers every request with its text, or never if that is empty.
type fixedResponse struct {
	text     string
	requests int
}

func (f *fixedResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	f.requests++
	if f.text == "" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return http.ReadResponse(bufio.NewReader(strings.NewReader(f.text)), r)
}

// sendWith returns the body or the error code that the Bulk has received, or "ordinary".
func sendWith(t *testing.T, b *Bulk, effect Effect) string {
	ordinary := &fixedResponse{text: okHead + "\r\nordinary"}
	body, _, err := Send(t.Context(), smithyhttp.ClientDoFunc(ordinary.RoundTrip), &Endpoints{URLs: []string{"http://node"}}, &Request{Effect: effect, Bulk: b})
	return string(body) + Code(err)
}

func TestBulkLeavesEveryFailureAndWriteToFailover(t *testing.T) {
	t.Parallel()
	// Each case makes two reads, and a third after the pause. want has their answer, and the number of the Bulk's requests.
	for name, c := range map[string]struct{ response, want string }{
		"success":   {okHead + bulkBody, "bulk 3"},
		"refusal":   {refusalWith("DisabledException"), "DisabledException 3"},
		"silent":    {"", "ordinary 2"},
		"torn":      {okHead + "Content-Length: 9\r\n" + bulkBody, "ordinary 2"},
		"throttled": {refusalWith("ThrottlingException"), "ordinary 2"},
		"stale":     {okHead + admin.StaleHeader + ": 1\r\n" + bulkBody, "ordinary 2"},
		"website":   {"HTTP/1.1 200 OK\r\n" + bulkBody, "ordinary 2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &fixedResponse{text: c.response}
			b := NewBulk(node)
			sendWith(t, b, Write)
			sendWith(t, b, DeduplicatedWrite)
			first := sendWith(t, b, Read)
			second := sendWith(t, b, Read)
			time.Sleep(bulkPause)
			third := sendWith(t, b, Read)
			if got := fmt.Sprint(first, " ", node.requests); got != c.want || second != first || third != first {
				t.Errorf("%s: got %s, then %s and %s; want %s", name, got, second, third, c.want)
			}
		})
	}
}
