package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/test/bench/internal/node"
)

const (
	fewGrants = 10
	// The keys take turns, each with decryptsPerTurn calls.
	grantTurns, decryptsPerTurn = 10, 500
	// grantWriters is how many grants are created at a time.
	grantWriters = 16
)

// measureGrants compares Decrypt by a user who has only grants, on a key with few and on one with many.
func measureGrants(ctx context.Context, t *trial) (workload, result string, err error) {
	counts := [2]int{fewGrants, t.scaled(20_000)}
	n, err := t.startCluster(ctx, len(counts)*node.Accounts)
	if err != nil {
		return "", "", err
	}
	grantee, arn, err := newGrantee(n)
	if err != nil {
		return "", "", err
	}
	var requests [2][]any
	for i, count := range counts {
		if requests[i], err = grantKey(n, node.KeyID(i*node.Accounts), arn, count); err != nil {
			return "", "", err
		}
	}
	var used [2]time.Duration
	for turn := range 2 * grantTurns {
		took, err := cpuTimeOf(n, func() error { return decryptInTurn(grantee, requests[turn%2]) })
		if err != nil {
			return "", "", err
		}
		used[turn%2] += took
	}
	const calls = grantTurns * decryptsPerTurn
	workload = fmt.Sprintf("%d grants on one key, with three sets of context names and shared values", counts[1])
	result = fmt.Sprintf("Decrypt takes %d µs, %.2f times as much as with %d (%d µs)",
		used[1].Microseconds()/calls, used[1].Seconds()/used[0].Seconds(), fewGrants, used[0].Microseconds()/calls)
	return workload, result, nil
}

// newGrantee creates a user without policies.
func newGrantee(n *node.Node) (client *node.Client, arn string, err error) {
	const name = "volumes"
	if err := n.Client.Query("iam", "CreateUser", url.Values{"UserName": {name}}, new(struct{})); err != nil {
		return nil, "", err
	}
	var out struct {
		ID     string `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
		Secret string `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
	}
	err = n.Client.Query("iam", "CreateAccessKey", url.Values{"UserName": {name}}, &out)
	client = n.Client.As(aws.Credentials{AccessKeyID: out.ID, SecretAccessKey: out.Secret}, "")
	return client, "arn:aws:iam::" + node.AccountID(0) + ":user/" + name, err
}

// grantContext returns the pairs that the i-th grant requires.
func grantContext(i int) map[string]string {
	return []map[string]string{
		{"cluster": "prod", "volume": fmt.Sprint("vol-", i)},
		{"subscriber": node.AccountID(0), "table": fmt.Sprint("table-", i), "stage": "prod"},
		{"tenant": fmt.Sprint("tenant-", i/100), "bucket": fmt.Sprint("bucket-", i%100)},
	}[i%3]
}

// grantKey creates grants on a key, and returns Decrypt requests for up to 100 of them.
func grantKey(n *node.Node, key, grantee string, count int) (requests []any, err error) {
	var writers sync.WaitGroup
	errs := make([]error, grantWriters)
	for w := range errs {
		writers.Go(func() {
			for i := w; i < count && errs[w] == nil; i += grantWriters {
				errs[w] = n.Client.KMS("CreateGrant", map[string]any{
					"KeyId": key, "GranteePrincipal": grantee, "Operations": []string{"Decrypt"},
					"Constraints": map[string]any{"EncryptionContextSubset": grantContext(i)},
				}, new(struct{}))
			}
		})
	}
	writers.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	for _, i := range rand.New(rand.NewPCG(1, 0)).Perm(count)[:min(count, 100)] {
		var out struct{ CiphertextBlob []byte }
		in := map[string]any{"KeyId": key, "EncryptionContext": grantContext(i), "Plaintext": []byte("x")}
		if err := n.Client.KMS("Encrypt", in, &out); err != nil {
			return nil, err
		}
		requests = append(requests, map[string]any{"CiphertextBlob": out.CiphertextBlob, "EncryptionContext": grantContext(i)})
	}
	return requests, nil
}

func decryptInTurn(grantee *node.Client, requests []any) error {
	for i := range decryptsPerTurn {
		if err := grantee.KMS("Decrypt", requests[i%len(requests)], new(struct{})); err != nil {
			return err
		}
	}
	return nil
}
