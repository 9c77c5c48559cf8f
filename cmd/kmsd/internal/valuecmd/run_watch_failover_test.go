package valuecmd

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
)

// valueOutage is a transport on which one endpoint is unreachable for GetSecretValue.
type valueOutage struct {
	http.RoundTripper
	endpoint string
}

func (o valueOutage) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(o.endpoint, r.URL.Host) && r.Header.Get("X-Amz-Target") == "secretsmanager.GetSecretValue" {
		_ = r.Body.Close()
		return nil, errors.New("connection reset")
	}
	return o.RoundTripper.RoundTrip(r)
}

// A current node reports a new version, and the client then fails over to a node whose value is older
// than the program's.
func TestWatchIgnoresStaleValuesAfterAFailover(t *testing.T) {
	withWatchSite(t, 3, func(s *watchSite) {
		const current, alone = 0, 2
		s.Apply(fsm.SetConfig{StaleReads: new(time.Hour.Milliseconds())})
		s.cutOff(alone)
		s.put(`{"A":"two"}`)
		s.watch(current, Run{Secret: []string{"app"}})
		s.put(`{"A":"three"}`)

		httpClient := s.HTTPClient()
		intact := httpClient.Transport
		httpClient.Transport = valueOutage{intact, s.Endpoint(current)}
		s.watcher.client = s.clientOf(current, alone)
		s.wantNoRestart("cut off")

		httpClient.Transport = intact
		s.watcher.client = s.clientOf(current)
		s.wantRestart("A=three")
	})
}
