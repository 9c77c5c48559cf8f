//go:build scale

package integration_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/test/kit/archives"
)

const (
	// scaleCallers is how many calls are in flight while the cluster is filled.
	scaleCallers = 128
	// scaleSamples is how many keys have a ciphertext that is checked.
	scaleSamples = 100
	// scaleUsers stays below IAM's quota of 5,000 users in an account.
	scaleUsers = 4000
)

// A ledgerEntry is a ciphertext whose plaintext is the ARN of its key.
type ledgerEntry struct {
	arn  string
	blob []byte
}

// A largeCluster is a deployment with many keys, and what the test knows about them.
type largeCluster struct {
	*deployment
	keys   int // how many there are now
	users  int // each has a grant on the first key of the ledger
	ledger []ledgerEntry
	month  string // in which the keys were created
	// backup and clone are made by the first step that needs them.
	backup *largeBackup
	clone  *deployment
}

// fill creates the keys through the API, so that the audit log and the usage totals are large, too.
// Every tenth key gets an alias.
func (c *largeCluster) fill(keys int) {
	c.ok(c.members[0].admin("config", "set", fmt.Sprint("quota.keys-per-region=", keys+scaleSamples)))
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: c.tls(), MaxIdleConnsPerHost: scaleCallers}}
	defer web.CloseIdleConnections()
	leader := c.leader()
	client := c.kms(leader, func(o *kms.Options) { o.HTTPClient = web })
	arns := make([]string, keys)
	c.inParallel("creating keys", keys, func(ctx context.Context, i int) error {
		out, err := client.CreateKey(ctx, &kms.CreateKeyInput{})
		if err != nil {
			return err
		}
		arns[i] = *out.KeyMetadata.Arn
		if i%10 == 0 {
			_, err = client.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: new(fmt.Sprint("alias/key-", i)), TargetKeyId: &arns[i]})
		}
		return err
	})
	c.keys, c.users, c.month = keys, min(keys/20, scaleUsers), time.Now().UTC().Format("2006-01")
	c.inParallel("creating users", c.users, func(ctx context.Context, i int) error {
		name := fmt.Sprint("user-", i)
		if err := c.createUser(ctx, web, leader, name); err != nil {
			return err
		}
		_, err := client.CreateGrant(ctx, &kms.CreateGrantInput{
			KeyId: &arns[0], GranteePrincipal: new("arn:aws:iam::" + c.root.AccountID + ":user/" + name),
			Operations: []types.GrantOperation{types.GrantOperationDecrypt},
		})
		return err
	})
	for i := range scaleSamples {
		c.ledger = append(c.ledger, c.encryptWith(client, arns[i*keys/scaleSamples]))
	}
}

// inParallel calls work for 0 to n-1, and fails the test at the first error.
func (c *largeCluster) inParallel(what string, n int, work func(ctx context.Context, i int) error) {
	ctx, cancel := context.WithCancelCause(c.t.Context())
	defer cancel(nil)
	var next atomic.Int64
	var callers sync.WaitGroup
	for range scaleCallers {
		callers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := work(ctx, i); err != nil {
					cancel(err)
				}
			}
		})
	}
	callers.Wait()
	must(c.t, what, 0, context.Cause(ctx))
}

// createUser retries while the node cannot serve. A conflict means that an earlier attempt
// succeeded.
func (c *largeCluster) createUser(ctx context.Context, web *http.Client, m *member, name string) error {
	x := archives.Exchange{
		By:      archives.Credential{AccessKeyID: c.root.AccessKeyID, SecretAccessKey: c.root.SecretAccessKey},
		Service: "iam", Region: "us-east-1", Body: "Action=CreateUser&Version=2010-05-08&UserName=" + name,
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for deadline := time.Now().Add(waitTimeout); ; <-tick.C {
		status, answer, err := x.Ask(ctx, web, "https://"+m.api, time.Now())
		switch {
		case err != nil || status == http.StatusOK || status == http.StatusConflict:
			return err
		case status < http.StatusInternalServerError || time.Now().After(deadline):
			return fmt.Errorf("CreateUser: %d %s", status, answer)
		}
	}
}

func (c *largeCluster) encryptWith(client *kms.Client, arn string) ledgerEntry {
	c.t.Helper()
	out, err := client.Encrypt(c.t.Context(), &kms.EncryptInput{KeyId: &arn, Plaintext: []byte(arn)})
	must(c.t, "Encrypt", out, err)
	return ledgerEntry{arn, out.CiphertextBlob}
}

// addKey creates one more key and enters it in the ledger.
func (c *largeCluster) addKey() ledgerEntry {
	c.t.Helper()
	client := c.kms(c.members[0])
	_, arn := create(c.t, client)
	entry := c.encryptWith(client, arn)
	c.keys, c.ledger = c.keys+1, append(c.ledger, entry)
	return entry
}

// wantKeys checks that a node lists so many keys and decrypts the ledger.
func (f *deployment) wantKeys(m *member, keys int, ledger []ledgerEntry) {
	t := f.t
	t.Helper()
	client, listed := f.kms(m), 0
	for pages := kms.NewListKeysPaginator(client, &kms.ListKeysInput{Limit: new(int32(1000))}); pages.HasMorePages(); {
		page, err := pages.NextPage(t.Context())
		must(t, "ListKeys", page, err)
		listed += len(page.Keys)
	}
	if listed != keys {
		t.Errorf("%s lists %d keys, want %d", m.name, listed, keys)
	}
	for _, entry := range ledger {
		out, err := client.Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: entry.blob})
		if err != nil || string(out.Plaintext) != entry.arn {
			t.Fatalf("%s does not decrypt the ciphertext of %s: %v", m.name, entry.arn, err)
		}
	}
}
