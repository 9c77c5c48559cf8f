//go:build drill

package integration_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// An application runs from before a drill's accident until its end. It keeps decrypting one ciphertext
// through every address of its load balancer, with an access key and with a role session. It trusts only
// the API CA from before the accident, and keeps its session until it is restarted.
type application struct {
	t          *testing.T
	web        *http.Client
	region     string
	role       string // an ARN
	accessKey  aws.CredentialsProvider
	ciphertext []byte
	calls      sync.WaitGroup

	mu      sync.Mutex
	session aws.CredentialsProvider // guarded by mu
	// latest has the outcome of the latest calls to each address of the load balancer. Guarded by mu.
	latest map[string]applicationRound
}

type applicationRound struct {
	began time.Time
	err   error
}

const (
	applicationName  = "application" // of the user, the role and the session, and the plaintext
	applicationPause = time.Second
)

// applications has the application of each drill, by its *testing.T.
var applications sync.Map

// startDrill starts three voters and the application.
func startDrill(t *testing.T) *deployment {
	t.Helper()
	f := startThree(t, true)
	f.startApplication()
	return f
}

// startApplication precedes every accident.
func (f *deployment) startApplication() {
	t, m := f.t, f.alive()[0]
	t.Helper()
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: f.trusted.Clone()}}
	a := &application{t: t, web: &http.Client{Transport: transport, Timeout: callTimeout}, region: newRegion(), latest: map[string]applicationRound{}}
	a.createIdentities(m)
	owner := f.kms(m, func(o *kms.Options) { o.Region = a.region })
	_, key := create(t, owner)
	out, err := owner.Encrypt(t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte(applicationName)})
	must(t, "Encrypt", out, err)
	a.ciphertext = out.CiphertextBlob
	a.signIn(m)

	applications.Store(t, a)
	t.Cleanup(func() {
		a.calls.Wait()
		transport.CloseIdleConnections()
	})
	f.wantApplicationWorks()
	f.checkDigests()
}

func (a *application) createIdentities(m *member) {
	const policy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:Decrypt","Resource":"*"}}`
	root := m.f.rootKey()
	user := m.user(root, applicationName, policy)
	a.accessKey = credentials.NewStaticCredentialsProvider(user.AccessKeyID, user.SecretAccessKey, "")
	account := "arn:aws:iam::" + m.f.root.AccountID
	a.role = account + ":role/" + applicationName
	m.iam(root, "CreateRole", "RoleName", applicationName, "AssumeRolePolicyDocument", trusting(account+":user/"+applicationName))
	m.iam(root, "PutRolePolicy", "RoleName", applicationName, "PolicyName", "uses", "PolicyDocument", policy)
}

func (f *deployment) rootKey() credential {
	return credential{AccessKeyID: f.root.AccessKeyID, SecretAccessKey: f.root.SecretAccessKey}
}

func (f *deployment) application() *application {
	f.t.Helper()
	a, ok := applications.Load(f.t)
	if !ok {
		f.t.Fatal("the drill has not started its application before the accident")
	}
	return a.(*application)
}

// signIn gets a new session, as the application does when it starts.
func (a *application) signIn(m *member) {
	a.t.Helper()
	client := sts.New(sts.Options{
		BaseEndpoint: aws.String("https://" + m.api), Region: a.region, Credentials: a.accessKey, HTTPClient: a.web, Retryer: newRetryer(),
	})
	out, err := client.AssumeRole(a.t.Context(), &sts.AssumeRoleInput{RoleArn: &a.role, RoleSessionName: aws.String(applicationName)})
	must(a.t, "the application's AssumeRole", out, err)
	c := out.Credentials
	a.mu.Lock()
	defer a.mu.Unlock()
	a.session = credentials.NewStaticCredentialsProvider(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken)
}

// balance adds an address to the load balancer. None is ever removed, so former members are called too.
func (a *application) balance(address string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, ok := a.latest[address]; !ok {
		a.latest[address] = applicationRound{err: errors.New("no call has ended")}
		a.calls.Go(func() { a.keepCalling(a.t.Context(), address) })
	}
}

func (a *application) keepCalling(ctx context.Context, address string) {
	for ctx.Err() == nil {
		round := applicationRound{began: time.Now()}
		a.mu.Lock()
		session := a.session
		a.mu.Unlock()
		round.err = errors.Join(a.decrypt(ctx, address, "access key", a.accessKey), a.decrypt(ctx, address, "session", session))
		a.mu.Lock()
		a.latest[address] = round
		a.mu.Unlock()
		select {
		case <-time.After(applicationPause):
		case <-ctx.Done():
		}
	}
}

func (a *application) decrypt(ctx context.Context, address, with string, who aws.CredentialsProvider) error {
	client := kms.New(kms.Options{BaseEndpoint: aws.String("https://" + address), Region: a.region, Credentials: who, HTTPClient: a.web}, once)
	out, err := client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: a.ciphertext})
	if err != nil {
		return fmt.Errorf("with its %s: %w", with, err)
	}
	if string(out.Plaintext) != applicationName {
		a.t.Errorf("%s has decrypted the application's ciphertext to %q", address, out.Plaintext)
	}
	return nil
}

// await waits until calls to a member that begin from now on have a wanted outcome.
func (a *application) await(m *member, what string, wanted func(error) bool) {
	a.t.Helper()
	a.balance(m.api)
	since, done := time.Now(), false
	var round applicationRound
	defer func() {
		if !done {
			a.t.Logf("the application's last calls to %s: %v", m.name, round.err)
		}
	}()
	poll(a.t, pollInterval, m.name+" to "+what, func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		round = a.latest[m.api]
		done = round.began.After(since) && wanted(round.err)
		return done
	})
}

// wantApplicationWorks checks that every running member serves the application, with both credentials.
func (f *deployment) wantApplicationWorks() {
	f.t.Helper()
	for _, m := range f.alive() {
		f.application().await(m, "serve the application", func(err error) bool { return err == nil })
	}
}
