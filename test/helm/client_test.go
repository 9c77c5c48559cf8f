//go:build slow

package helm_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

func (s *site) rootCredential() (id, secret string) {
	found := regexp.MustCompile(`aws_access_key_id = (\S+)\naws_secret_access_key = (\S+)`).FindStringSubmatch(s.read("root.ini"))
	if found == nil {
		s.t.Fatal("root.ini has no credential")
	}
	return found[1], found[2]
}

// kms returns a client of the Service: each call goes to any pod that is ready.
func (s *site) kms() *kms.Client {
	id, secret := s.rootCredential()
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		pods := s.readyPods()
		if len(pods) == 0 {
			return nil, errors.New("no pod is ready")
		}
		return new(net.Dialer).DialContext(ctx, network, pods[rand.N(len(pods))].address("api"))
	}
	transport := &http.Transport{DialContext: dial, TLSClientConfig: trusting(s.shell.Dir + "/kmsd-ca.pem"), DisableKeepAlives: true}
	return kms.New(kms.Options{
		BaseEndpoint: aws.String("https://kmsd." + s.namespace + ".svc"), Region: "us-east-1", RetryMaxAttempts: 10,
		Credentials: credentials.NewStaticCredentialsProvider(id, secret, ""), HTTPClient: &http.Client{Transport: transport},
	})
}

const plaintext = "a data key"

// encrypt returns a ciphertext under a new key.
func (s *site) encrypt() []byte {
	s.t.Helper()
	return s.encryptWith(s.kms())
}

func (s *site) encryptWith(client *kms.Client) []byte {
	s.t.Helper()
	key, err := client.CreateKey(s.t.Context(), &kms.CreateKeyInput{})
	check(s.t, err)
	out, err := client.Encrypt(s.t.Context(), &kms.EncryptInput{KeyId: key.KeyMetadata.KeyId, Plaintext: []byte(plaintext)})
	check(s.t, err)
	return out.CiphertextBlob
}

func decrypt(ctx context.Context, client *kms.Client, ciphertext []byte) error {
	out, err := client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: ciphertext})
	if err == nil && string(out.Plaintext) != plaintext {
		return errors.New("the plaintext is wrong")
	}
	return err
}

func (s *site) wantDecrypts(ciphertext []byte) {
	s.t.Helper()
	check(s.t, decrypt(s.t.Context(), s.kms(), ciphertext))
}

// whileServing runs do, during which every call must succeed.
func (s *site) whileServing(ciphertext []byte, do func()) {
	client := s.kms()
	ctx, cancel := context.WithCancel(s.t.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	calls.Go(func() {
		for sleep.For(ctx, pollInterval) {
			if err := decrypt(s.t.Context(), client, ciphertext); err != nil {
				s.t.Errorf("a call failed: %v", err)
				return
			}
		}
	})
	do()
}

// awaitEvents waits until the audit log has that many events of a name, and returns them as JSON.
func (s *site) awaitEvents(name string, n int) (events string) {
	s.t.Helper()
	realcluster.Until(s.t, "the audit events "+name, func() bool {
		events, _ = s.try("kubectl exec kmsd-1 -- kmsd audit search --operation " + name)
		return len(regexp.MustCompile(`"eventName": ?"`+name+`"`).FindAllString(events, -1)) >= n
	})
	return events
}
