package transport

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/kmsd/kmsd/wire/admin"
)

// answerByHost answers as the request's host name says.
func answerByHost(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "down" {
		return nil, syscall.ECONNREFUSED
	}
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	w := httptest.NewRecorder()
	w.Header().Set(RequestIDHeader, "1")
	switch r.URL.Host {
	case "cut":
		return nil, io.EOF
	case "torn":
		w.Result().Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
	case "leaderless":
		http.Error(w, `{"__type":"ServiceUnavailableException"}`, http.StatusServiceUnavailable)
	case "broken":
		http.Error(w, `{"__type":"KMSInternalException"}`, http.StatusInternalServerError)
	case "balancer":
		http.Error(w, "upstream reset", http.StatusServiceUnavailable)
	case "stale":
		w.Header().Set(admin.StaleHeader, "1")
	case "gateway":
		w.Header().Set("Content-Type", "text/html")
	case "website":
		clear(w.Header())
	case "compatible":
		clear(w.Header())
		w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	}
	return w.Result(), nil
}

func TestSendRepeatsOnlyWhatIsSafe(t *testing.T) {
	t.Parallel()
	requests := []Request{{Effect: Read}, {Effect: Read, Output: io.Discard}, {Effect: DeduplicatedWrite}, {Effect: Write}}
	// The results are in the order of the requests. "first" and "second" name the last endpoint of a success.
	for first, want := range map[string]string{
		"compatible": "first first first first",
		"stale":      "second first first first",
		"down":       "second second second second",
		"leaderless": "second second second second",
		"balancer":   "second second second unknown",
		"cut":        "second second second unknown",
		"broken":     "second second second unknown",
		"website":    "second second second unknown",
		"gateway":    "second second second unknown",
		"torn":       "second failed second unknown",
	} {
		synctest.Test(t, func(t *testing.T) {
			var got []string
			for _, r := range requests {
				got = append(got, sendToTwo(t, first, &r))
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s: got %s, want %s", first, got, want)
			}
		})
	}
}

func sendToTwo(t *testing.T, first string, r *Request) string {
	var attempts atomic.Int32
	client := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		attempts.Add(1)
		return answerByHost(r)
	})
	_, unknown, err := Send(t.Context(), client, &Endpoints{URLs: []string{"http://" + first, "http://good"}}, r)
	switch {
	case err == nil:
		return []string{1: "first", 2: "second"}[attempts.Load()]
	case attempts.Load() > 1 || !errors.Is(err, errNotTried):
		return err.Error()
	case unknown:
		return "unknown"
	}
	return "failed"
}

func TestSendCountsTheAttemptsOfAWrite(t *testing.T) {
	t.Parallel()
	var got []string
	client := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		got = append(got, r.Header.Get("Amz-Sdk-Request"))
		return answerByHost(r)
	})
	_, _, err := Send(t.Context(), client, &Endpoints{URLs: []string{"http://cut", "http://good"}}, &Request{Effect: DeduplicatedWrite})
	if err != nil || strings.Join(got, " ") != "attempt=1 attempt=2" {
		t.Errorf("got %q, %v", got, err)
	}
}
