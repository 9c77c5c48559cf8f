package machine

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/crypto/seal"
	"github.com/kmsd/kmsd/server/config"
)

// A silentSTS replaces the network, and answers no request. It notes each request's host, and the process's user
// when the request ends.
type silentSTS struct {
	mu       sync.Mutex
	requests []string
}

func (s *silentSTS) Do(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, fmt.Sprint(r.URL.Host, " ", os.Geteuid()))
	return nil, r.Context().Err()
}

func (s *silentSTS) streams() *cli.Streams {
	std := streams()
	std.LoadAWSConfig = func(ctx context.Context, options ...func(*awsconfig.LoadOptions) error) (aws.Config, error) {
		return awsconfig.LoadDefaultConfig(ctx, append(options, awsconfig.WithHTTPClient(s))...)
	}
	return std
}

// configWithRole returns a configuration file whose seal and buckets assume a role. dir gets their profile.
func configWithRole(t *testing.T, dir string, uid int) string {
	profile := filepath.Join(dir, "aws.conf")
	text := "[default]\nregion=us-east-1\nrole_arn=arn:aws:iam::123456789012:role/node\nsource_profile=default\naws_access_key_id=k\naws_secret_access_key=s\n"
	mustWork(t, errors.Join(os.WriteFile(profile, []byte(text), 0o600), os.Chown(profile, uid, -1)))
	setCallers(t, "")
	return configWith(t, "AWS_ENDPOINT_URL_STS=https://sts.invalid AWS_CONFIG_FILE="+profile)
}

func wantSilentSTSToTimeOut(t *testing.T, dir, dataDir string, uid int) {
	file := configWithRole(t, dir, uid)
	synctest.Test(t, func(t *testing.T) {
		var sts silentSTS
		began := time.Now()
		sealErr, bucketErr := callBoth(t, FindService(sts.streams(), file, dataDir, Checker))
		synctest.Wait()
		if !errors.Is(sealErr, seal.ErrUnavailable) || !errors.Is(bucketErr, context.DeadlineExceeded) || time.Since(began) != 2*15*time.Second {
			t.Errorf("after %v, got %v and %v", time.Since(began), sealErr, bucketErr)
		}
		want := fmt.Sprint("sts.invalid ", uid)
		if !slices.Equal(sts.requests, []string{want, want}) {
			t.Errorf("got the requests %q, want %q twice", sts.requests, want)
		}
	})
}

func TestSilentSTSTimesOut(t *testing.T) {
	wantSilentSTSToTimeOut(t, t.TempDir(), "", os.Geteuid())
}

// A node keeps its seal open between its attempts to unseal, and with it the SDK's cache.
func TestSealAsksSTSAgainAfterAnUnansweredRequest(t *testing.T) {
	file := configWithRole(t, t.TempDir(), os.Geteuid())
	synctest.Test(t, func(t *testing.T) {
		var sts silentSTS
		cfg := &config.Config{Seal: "awskms:alias/seal"}
		FindService(sts.streams(), file, "", Checker).Apply(t.Context(), cfg)
		sealer, err := cfg.OpenSeal(t.Context(), false)
		mustWork(t, err)
		for want := 1; want <= 2; want++ {
			_, err := sealer.Seal(t.Context(), make([]byte, 32), seal.Binding{Purpose: "test", Node: "n"})
			synctest.Wait()
			if !errors.Is(err, seal.ErrUnavailable) || len(sts.requests) != want {
				t.Fatalf("attempt %d: got the requests %q and %v", want, sts.requests, err)
			}
		}
	})
}
