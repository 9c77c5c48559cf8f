package valuecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/test/kit/memnet"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A watchSite is a cluster in virtual time with the secret "app", and a watcher.
type watchSite struct {
	*testcluster.Cluster
	t       *testing.T
	network *memnet.Network
	key     string // of all values
	watcher *watcher
	log     strings.Builder
}

func withWatchSite(t *testing.T, size int, test func(*watchSite)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &watchSite{t: t, network: memnet.New(1)}
		s.Cluster = testcluster.Start(t, testcluster.Options{Size: size, Network: s.network})
		s.key = s.NewKey(0)
		s.call("secretsmanager:CreateSecret", input{"Name": "app", "KmsKeyId": s.key, "SecretString": `{"A":"one"}`, "ClientRequestToken": kmsclient.NewToken()})
		test(s)
	})
}

func (s *watchSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *watchSite) clientOf(nodes ...int) *kmsclient.Client {
	return s.clientWith(credentials.NewStaticCredentialsProvider(testkit.AccessKey, testkit.RootSecret, ""), nodes...)
}

func (s *watchSite) clientWith(provider aws.CredentialsProvider, nodes ...int) *kmsclient.Client {
	cfg := aws.Config{Region: testkit.Region, HTTPClient: s.HTTPClient(), Credentials: provider}
	o := kmsclient.Options{LoadConfig: func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) { return cfg, nil }}
	for _, i := range nodes {
		o.Endpoints = append(o.Endpoints, s.Endpoint(i))
	}
	client, err := kmsclient.New(s.t.Context(), o)
	s.check(err)
	return client
}

func (s *watchSite) call(action string, in input) {
	s.t.Helper()
	s.check(s.clientOf(0).Call(s.t.Context(), action, in, nil))
}

func (s *watchSite) put(value string) (version string) {
	version = kmsclient.NewToken()
	s.call("secretsmanager:PutSecretValue", input{"SecretId": "app", "SecretString": value, "ClientRequestToken": version})
	return version
}

func (s *watchSite) putParameter(name, value string) {
	s.call("ssm:PutParameter", input{"Name": name, "Value": value, "Type": "SecureString", "KeyId": s.key, "Overwrite": true})
}

func (s *watchSite) watch(node int, run Run) {
	run.Command = []string{"--", "true"}
	run.Watch = new(minWatch)
	std := cli.NewStreams(cli.Process{Stderr: &s.log, Environ: func() []string { return []string{"INHERITED=x"} }, Getenv: func(string) string { return "" }})
	s.watcher = &watcher{run: &run, std: std, client: s.clientOf(node)}
	_, err := s.watcher.first(s.t.Context())
	s.check(err)
}

// cutOff separates the last node from the others, and waits until it has noticed.
func (s *watchSite) cutOff(alone int) {
	time.Sleep(2 * time.Second)
	for other := range alone {
		s.network.Cut(memnet.Route{From: alone, To: other}, memnet.Route{From: other, To: alone})
	}
	time.Sleep(15 * time.Second)
}

// poll lets the watcher poll up to three times.
func (s *watchSite) poll() *launch {
	s.log.Reset()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	polls := 0
	return s.watcher.awaitChange(ctx, func() {
		polls++
		if polls == 3 {
			cancel()
		}
	})
}

func (s *watchSite) wantRestart(entry string) {
	s.t.Helper()
	if next := s.poll(); next == nil || !slices.Contains(next.env, entry) {
		s.t.Fatalf("got %+v, want a restart with %s\n%s", next, entry, &s.log)
	}
}

// wantNoRestart also wants one message for each text, and no others.
func (s *watchSite) wantNoRestart(texts ...string) {
	s.t.Helper()
	next := s.poll()
	log := "\n" + s.log.String()
	missing := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(log, text) })
	if next != nil || missing || strings.Count(log, "\nkmsd: ") != len(texts) {
		s.t.Fatalf("got %+v, want no restart and the messages %q:%s", next, texts, log)
	}
}

func TestWatchFollowsOnlyTheProgramsValues(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		s.watch(0, Run{Env: []string{"A=secret:app#A"}})
		older := s.put(`{"A":"one","UNUSED":"x"}`)
		s.wantNoRestart()
		newer := s.put(`{"A":"two"}`)
		s.wantRestart("A=two")
		s.wantNoRestart()
		s.call("secretsmanager:UpdateSecretVersionStage", input{"SecretId": "app", "VersionStage": "AWSCURRENT", "MoveToVersionId": older, "RemoveFromVersionId": newer})
		s.wantRestart("A=one")
	})
}

func TestWatchKeepsTheProgramAfterADeletion(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		s.put(`{"A":"one","B":"x"}`)
		s.watch(0, Run{Secret: []string{"app"}})
		s.put(`{"A":"one"}`)
		s.wantNoRestart("deleted values: B\n")
		s.put(`{"A":"one"}`)
		s.wantNoRestart()
		s.put(`{"A":"one","B":"x"}`)
		s.wantNoRestart()
		s.put(`{"A":"one"}`)
		s.wantNoRestart("deleted values: B\n")
		s.put(`{"A":"two"}`)
		s.wantRestart("A=two")
		s.put(`{"A":"two","B":""}`)
		s.wantRestart("B=")
	})
}

func TestWatchKeepsVanishedVariablesForOneRestart(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		restartsWith := func(value, want string) {
			t.Helper()
			s.put(value)
			next := s.poll()
			if next == nil {
				t.Fatalf("%s caused no restart: %s", value, &s.log)
			}
			got := slices.DeleteFunc(slices.Sorted(slices.Values(next.env)), func(entry string) bool { return entry[1] != '=' })
			if strings.Join(got, " ") != want {
				t.Fatalf("%s: got %q, want %s", value, got, want)
			}
		}
		s.put(`{"A":"1","B":"hunter2","C":"c"}`)
		s.watch(0, Run{Secret: []string{"app"}})
		restartsWith(`{"A":"2"}`, "A=2 B=hunter2 C=c")
		if log := s.log.String(); !strings.Contains(log, "variables: B, C\n  Later restarts omit") || strings.Contains(log, "hunter2") {
			t.Errorf("got the warning %s", log)
		}
		s.put(`{"A":"2"}`)
		s.wantNoRestart()
		s.put(`{"A":"2","B":"hunter2","C":"c"}`) // the repair
		s.wantNoRestart()
		restartsWith(`{"A":"3","C":"new"}`, "A=3 B=hunter2 C=new")
		restartsWith(`{"A":"4"}`, "A=4 C=new")
		restartsWith(`{"A":"5","D":"d"}`, "A=5 D=d")
		s.put(`{"A":"5"}`)
		s.wantNoRestart("deleted values: D\n")
		restartsWith(`{"A":"6"}`, "A=6")
	})
}

func TestWatchRenewsItsSession(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		var failure error
		renew := func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: testkit.AccessKey, SecretAccessKey: testkit.RootSecret, CanExpire: true, Expires: time.Now().Add(time.Second)}, failure
		}
		s.watch(0, Run{Secret: []string{"app"}})
		s.watcher.client = s.clientWith(aws.NewCredentialsCache(aws.CredentialsProviderFunc(renew)), 0)
		s.wantNoRestart()
		failure = errors.New("the sign-in has expired")
		s.put(`{"A":"two"}`)
		s.wantNoRestart("no AWS credentials")
		failure = nil
		s.wantRestart("A=two")
	})
}

func TestWatchPollsParametersWithoutUsingKeys(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		s.putParameter("/single", "one")
		for i := range 11 { // two pages
			s.putParameter(fmt.Sprint("/shop/p", i), "one")
		}
		s.watch(0, Run{ParameterPath: []string{"/shop"}, Env: []string{"B=parameter:/single", "C=parameter:/aws/reference/secretsmanager/app:AWSCURRENT"}})
		setKey := func(operation string) { s.Must(0, operation, testkit.JSON{"KeyId": s.key}) }
		setKey("DisableKey")
		s.wantNoRestart()
		setKey("EnableKey")
		s.putParameter("/shop/z/added", "two")
		setKey("DisableKey")
		s.wantNoRestart("disabled")
		setKey("EnableKey")
		s.wantRestart("Z_ADDED=two")
		s.call("ssm:DeleteParameter", input{"Name": "/shop/p0"})
		s.wantNoRestart("deleted values: P0\n")
		s.call("ssm:DeleteParameter", input{"Name": "/single"})
		s.wantNoRestart("ParameterNotFound")
		s.putParameter("/single", "two") // version 1 again
		s.wantRestart("B=two")
		s.put("two")
		s.wantRestart("C=two")
	})
}

func TestWatchKeepsTheProgramUntilItCanBeReplaced(t *testing.T) {
	withWatchSite(t, 1, func(s *watchSite) {
		s.watch(0, Run{Secret: []string{"app"}})
		for value, message := range map[string]string{"text": "not a JSON object", `{"LD_PRELOAD":"x"}`: "LD_PRELOAD", `{"A":"\u0000"}`: "binary"} {
			s.put(value)
			s.wantNoRestart(message)
		}
		s.put(`{"A":"one"}`)
		s.wantNoRestart("can be read again")

		s.call("secretsmanager:DeleteSecret", input{"SecretId": "app"})
		s.wantNoRestart("undelete")
		s.call("secretsmanager:RestoreSecret", input{"SecretId": "app"})
		s.wantNoRestart("can be read again")

		s.put(`{"A":"two"}`)
		deny := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"secretsmanager:GetSecretValue","Resource":"*"}]}`
		s.call("secretsmanager:PutResourcePolicy", input{"SecretId": "app", "ResourcePolicy": deny})
		s.wantNoRestart("no permission")
		s.call("secretsmanager:DeleteResourcePolicy", input{"SecretId": "app"})
		s.wantRestart("A=two")

		s.put(`{"A":"three","INHERITED":"y"}`)
		s.watcher.run.Command = []string{"--", "./absent"}
		s.wantNoRestart("INHERITED is already set", "no such file")
		s.watcher.run.Command = []string{"--", "true", strings.Repeat("x", maxEnvironment())}
		s.wantNoRestart("exceed the system's limit")
		s.watcher.run.Command = []string{"--", "true"}
		s.wantRestart("A=three")
	})
}

func TestWatchIgnoresOutagesAndStaleReads(t *testing.T) {
	sweep.Long(t)
	withWatchSite(t, 3, func(s *watchSite) {
		const alone = 2
		s.watch(alone, Run{Secret: []string{"app"}})
		s.cutOff(alone)
		s.put(`{"A":"two"}`)
		s.wantNoRestart("unavailable")
		s.network.Heal()
		s.Ready()
		s.wantRestart("A=two")

		s.Apply(fsm.SetConfig{StaleReads: new(time.Hour.Milliseconds())})
		s.cutOff(alone)
		s.put(`{"A":"three"}`)
		s.watch(alone, Run{Secret: []string{"app"}}) // a stale value suffices for the start
		s.watcher.client = s.clientOf(alone, 0)
		s.wantRestart("A=three")
		s.watcher.client = s.clientOf(alone)
		s.wantNoRestart("cut off")
	})
}
