package integration_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testsign"
)

// The surviving nodes keep answering AWS KMS while the leader is killed and replaced. On a busy
// machine a response may be that the 200 ms deadline has passed. With -v the test logs how many
// were.
func TestKeyStoreOutlivesTheLeader(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	f := startThree(t, true)
	leader := f.leader()
	made, err := f.kms(leader).CreateKey(t.Context(), &kms.CreateKeyInput{})
	if err != nil {
		t.Fatal(err)
	}
	store := &keyStore{t: t, key: *made.KeyMetadata.KeyId, region: f.region, transport: &http.Transport{TLSClientConfig: f.tls()}}
	defer store.transport.CloseIdleConnections()
	f.json(leader.admin("xks", "create", "archive", "--key", *made.KeyMetadata.Arn, "--json"), store)
	survivors := f.followers(leader)
	leader.crash()
	var replaced atomic.Bool
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	watching.Go(func() { // a node without a leader is slow to report its status
		for t.Context().Err() == nil && !replaced.Load() {
			s, ok := survivors[0].tryStatus()
			replaced.Store(ok && s.LeaderID != "" && s.LeaderID != leader.id)
		}
	})
	until(t, "both nodes encrypt under another leader", func() bool {
		done := replaced.Load()
		first, second := store.encrypts(survivors[0]), store.encrypts(survivors[1])
		return done && first && second
	})
	t.Logf("%d of %d requests were refused as late; the slowest answer took %s", store.late, store.asked, store.slowest)
}

// keyStore plays AWS KMS, with a key store's credential.
type keyStore struct {
	URIPathPrefix, AccessKeyID, SecretAccessKey string

	t           *testing.T
	key, region string
	transport   *http.Transport
	asked, late int
	slowest     time.Duration
}

// encrypts returns false if the node reports a timeout. Any other error fails the test.
func (s *keyStore) encrypts(m *member) bool {
	const body = `{"requestMetadata":{"awsPrincipalArn":"AWS Internal","kmsKeyArn":"a","kmsOperation":"Encrypt","kmsRequestId":"1"},"plaintext":"AA==","encryptionAlgorithm":"AES_GCM"}`
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "https://"+m.api+s.URIPathPrefix+"/kms/xks/v1/keys/"+s.key+"/encrypt", strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	began := time.Now()
	credential := aws.Credentials{AccessKeyID: s.AccessKeyID, SecretAccessKey: s.SecretAccessKey}
	if err := testsign.Sign(r, body, credential, "kms-xks-proxy", s.region, began); err != nil {
		s.t.Fatal(err)
	}
	res, err := s.transport.RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	answer, _ := io.ReadAll(res.Body)
	s.asked, s.slowest = s.asked+1, max(s.slowest, time.Since(began))
	if res.StatusCode == http.StatusOK {
		return true
	}
	if s.late++; !strings.Contains(string(answer), "DependencyTimeoutException") {
		s.t.Fatalf("got %s %s", res.Status, answer)
	}
	return false
}
