package httpapi_test

import (
	"net/http"
	"testing"
)

// AWS KMS gets the specification's error for a wrong path at the API's address, too.
func TestWrongStorePathAtAPI(t *testing.T) {
	t.Parallel()
	f := newStoreService(t)
	h := newServer(t, f).Handler()
	for _, path := range []string{
		"/", "/kms/xks/v1/health", "/archive/kms/xks/v1/health", "/" + account + "/archive/kms/xks/v2/health", storePath,
		"/1234/archive/kms/xks/v1/keys/1/encrypt", "/" + storePath + "/health", "/v1/kms/xks/v1/health",
	} {
		for _, method := range []string{http.MethodPost, http.MethodGet, http.MethodPut} {
			w := callStore(t, h, path, `{}`, func(r *http.Request) { r.Method = method })
			wantError(t, w, http.StatusNotFound, "InvalidUriPathException")
		}
	}
	if calls := f.seen(); len(calls) != 0 {
		t.Errorf("calls reached the service: %v", calls)
	}
}
