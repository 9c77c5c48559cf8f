// Package demo fills a development cluster with sample teams, people, applications, keys, secrets,
// parameters, KMIP objects and calls, through its API. Samples that already exist are left as they are.
//
// Trust: it calls only the cluster that its own process runs, and trusts the responses.
package demo

import (
	"context"
	"net"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// Config says which cluster to fill. All fields are required.
type Config struct {
	Endpoint, Account, Region string
	// AccessKeyID and SecretAccessKey are the account's root credential.
	AccessKeyID, SecretAccessKey string
	Dial                         func(ctx context.Context, network, address string) (net.Conn, error)
	Run                          cli.Runner
}

// filler is one run of Fill.
type filler struct {
	account string
	root    client
	run     cli.Runner
	// found is set once a sample turns out to exist. Its owner may have changed it since, so no
	// sample calls are made.
	found bool
}

// steps add the samples. Each kind of sample has its own file.
var steps = []func(*filler, context.Context) error{
	(*filler).addIdentities,
	(*filler).addKeys,
	(*filler).addValues,
	(*filler).addKMIP,
	(*filler).addCompany,
	(*filler).makeCalls,
}

// Fill adds the samples that the cluster lacks.
func Fill(ctx context.Context, cfg Config) error {
	transport := &http.Transport{DialContext: cfg.Dial}
	defer transport.CloseIdleConnections()
	f := &filler{account: cfg.Account, run: cfg.Run, root: client{kmsclient.Static{
		Transport: transport, Endpoint: cfg.Endpoint, Region: cfg.Region, UserAgent: "kmsd-demo",
		Credentials: aws.Credentials{AccessKeyID: cfg.AccessKeyID, SecretAccessKey: cfg.SecretAccessKey},
	}}}
	for _, step := range steps {
		if err := step(f, ctx); err != nil {
			return err
		}
	}
	return nil
}

// arn returns the ARN of an IAM resource, such as role/auditor.
func (f *filler) arn(resource string) string { return "arn:aws:iam::" + f.account + ":" + resource }
