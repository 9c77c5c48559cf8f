package server_test

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cluster"
	"github.com/kmsd/kmsd/server"
	"github.com/kmsd/kmsd/test/kit/memnet"
)

// A development cluster runs in virtual time, with its HTTP servers and background tasks, on an
// injected network, disk and clock.
func TestDevClusterInVirtualTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		machine := memnet.New(1).Machine(0)
		c, err := server.StartDev(t.Context(), &server.DevConfig{
			Nodes: 3, Listen: "127.0.0.1:9400", Data: memnet.TempDir(t), Account: "123456789012", Clock: memnet.NewClock(),
			Host: cluster.Host{Network: machine, DiskSpace: func() (free, total uint64) { return 123e9, 456e9 }},
		}, slog.New(slog.DiscardHandler))
		check(t, err)
		defer func() { check(t, c.Stop(t.Context())) }()
		web := &http.Client{Transport: &http.Transport{DialContext: machine.DialContext}}
		defer web.CloseIdleConnections()
		client := func(i int) *awskms.Client {
			return awskms.New(awskms.Options{
				BaseEndpoint: aws.String(c.Endpoint(i)), Region: "us-east-1", HTTPClient: web,
				Credentials: credentials.NewStaticCredentialsProvider(c.Root.ID, c.Root.Secret, ""),
			})
		}

		key, err := client(0).CreateKey(t.Context(), &awskms.CreateKeyInput{})
		check(t, err)
		time.Sleep(15 * time.Second) // the periodic tasks run
		for i, n := range c.Nodes {
			_, err := client(i).Encrypt(t.Context(), &awskms.EncryptInput{KeyId: key.KeyMetadata.KeyId, Plaintext: []byte("x")})
			check(t, err)
			metrics := get(t, web, "http://"+n.Config().MetricsListener.Addr().String()+"/metrics")
			if want := `kmsd_volume_free_bytes{volume="audit"} 1.23e+11`; !strings.Contains(metrics, want) {
				t.Errorf("the metrics of node %d lack %s", i, want)
			}
			if got := get(t, web, "http://"+n.Config().MetricsListener.Addr().String()+"/readyz"); got != "ok" {
				t.Errorf("/readyz on the metrics port of node %d: %s", i, got)
			}
			if free := n.Cluster().Status().DiskFree; free != 123e9 {
				t.Errorf("node %d reports %d free bytes", i, free)
			}
		}
	})
}

func get(t *testing.T, client *http.Client, url string) string {
	t.Helper()
	response, err := client.Get(url)
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(t, err)
	return string(body)
}
