//go:build failover

package integration_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
)

const (
	greedyBlocks = 10 // with the greedy client, and as many without
	// maxSlowdown is the factor by which the greedy client may slow another account's calls.
	maxSlowdown = 3
)

// TestOneAccountHarmsNobody has one account make the most expensive requests: calls with
// maximum-length values against a key policy full of patterns, changes to that policy, AWS managed
// keys in made-up Regions, and bodies that never end. Two other accounts encrypt meanwhile.
func TestOneAccountHarmsNobody(t *testing.T) {
	f := startOne(t)
	f.joinTwo()
	leader := f.awaitHealthy()
	leader.iam(credential{f.root.AccessKeyID, f.root.SecretAccessKey}, "CreateRole", "RoleName", greedyService, "Tags.member.1.Key", "kmsd:service", "Tags.member.1.Value", greedyService,
		"AssumeRolePolicyDocument", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+f.root.AccountID+`"},"Action":["sts:AssumeRole","sts:TagSession"]}}`)
	g := f.newGreedy(leader, "111111111111")
	var others []func(int) error
	for _, id := range []string{"222222222222", "333333333333"} {
		others = append(others, f.encrypts(leader, leader.makeAccount(id)))
	}
	before := leader.status()
	quiet, beside := make([][]time.Duration, len(others)), make([][]time.Duration, len(others))
	answers := map[string]int{}
	for range greedyBlocks {
		for i, call := range others {
			quiet[i] = append(quiet[i], f.time(call)...)
		}
		end := f.start(g, answers)
		for i, call := range others {
			beside[i] = append(beside[i], f.time(call)...)
		}
		end()
	}
	t.Logf("answers to the greedy account: %v", answers)
	for i := range others {
		usual, late := median(quiet[i]), median(beside[i])
		t.Logf("another account's Encrypt takes %v, beside it %v, %.1f times", usual, late, float64(late)/float64(usual))
		if late > maxSlowdown*usual {
			t.Errorf("another account's Encrypt takes %v, beside the greedy one %v, want %d times that at most", usual, late, maxSlowdown)
		}
	}
	if after := leader.status(); after.Term != before.Term || after.LeaderID != before.LeaderID {
		t.Errorf("%s led in term %d, then %s in term %d", before.LeaderID, before.Term, after.LeaderID, after.Term)
	}
}

func median(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)/2]
}

// encrypts returns a call that encrypts with a key of an account.
func (f *deployment) encrypts(m *member, root credential) func(int) error {
	f.t.Helper()
	client := f.kms(m, as(root))
	key, _ := create(f.t, client)
	return func(int) error {
		_, err := client.Encrypt(f.t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: make([]byte, 32)})
		return err
	}
}

func (f *deployment) newGreedy(m *member, account string) *greedy {
	f.t.Helper()
	ca := m.local("ca")
	f.ok(ca)
	g := &greedy{Credential: m.makeAccount(account), URL: "https://" + m.api + "/", CA: ca.stdout, Region: f.region, Policy: greedyPolicy(account)}
	g.Key, _ = create(f.t, f.kms(m, as(g.Credential)))
	return g
}

// start starts a greedy client and returns after its first response. The returned function stops it
// and counts its responses.
func (f *deployment) start(g *greedy, answers map[string]int) (end func()) {
	f.t.Helper()
	text, err := json.Marshal(g)
	must(f.t, "describing a client", text, err)
	p := commandOf("nice", "-n", "19", os.Args[0])
	p.Cmd.Env = append(os.Environ(), greedyEnv+"="+string(text))
	must(f.t, "starting a client", 0, p.Start())
	f.t.Cleanup(p.Kill)
	until(f.t, "the first answer", func() bool { return strings.Contains(p.Stdout.String(), "Encrypt: 200") })
	return func() {
		p.Kill()
		for line := range strings.Lines(p.Stdout.String()) {
			answers[strings.TrimSpace(line)]++
		}
	}
}
