//go:build upgrade

package integration_test

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

const (
	// versionsPerSecret stays below the limit of a secret's versions.
	versionsPerSecret = 50
	secretWritePause  = 20 * time.Millisecond
)

// withoutFailedWrites writes secrets while the nodes restart. Unlike the traffic, it accepts no error. It uses the
// client of kmsd's commands, which knows all nodes.
func (f *deployment) withoutFailedWrites(restarts func()) {
	region := newRegion()
	client := f.failoverClient(region)
	written := map[string][]string{} // the IDs of each secret's versions
	ctx, stop := context.WithCancel(f.t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			name, version := fmt.Sprint("load-", i/versionsPerSecret), requestToken()
			action, in := "secretsmanager:PutSecretValue", kmsclient.Input{"SecretId": name}
			if i%versionsPerSecret == 0 {
				action, in = "secretsmanager:CreateSecret", kmsclient.Input{"Name": name}
			}
			in["SecretString"], in["ClientRequestToken"] = "value", version
			if err := client.Call(f.t.Context(), action, in, nil); err != nil {
				f.t.Errorf("%s during the restarts: %v", action, err)
				return
			}
			written[name] = append(written[name], version)
			time.Sleep(secretWritePause)
		}
	})
	func() {
		defer writer.Wait()
		defer stop()
		restarts()
	}()

	if len(written) == 0 {
		f.t.Error("no secret was written during the restarts")
	}
	for _, m := range f.members {
		for name, versions := range written {
			wantText(f.t, m.valuesIn(region).versionsOf(name), versions...)
		}
	}
}

func (f *deployment) failoverClient(region string) *kmsclient.Client {
	options := kmsclient.Options{Region: region, CABundle: f.root.APICAFile}
	for _, m := range f.members {
		options.Endpoints = append(options.Endpoints, "https://"+m.api)
	}
	options.LoadConfig = loadOnly(credential{f.root.AccessKeyID, f.root.SecretAccessKey})
	client, err := kmsclient.New(f.t.Context(), options)
	must(f.t, "making a client", client, err)
	return client
}

// loadOnly returns a loader of the AWS configuration that uses a credential, and none of the machine's files.
func loadOnly(key credential) func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) {
	return func(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
		static := credentials.NewStaticCredentialsProvider(key.AccessKeyID, key.SecretAccessKey, "")
		none := []string{os.DevNull}
		options = append(options, config.WithCredentialsProvider(static), config.WithSharedConfigFiles(none), config.WithSharedCredentialsFiles(none))
		return config.LoadDefaultConfig(ctx, options...)
	}
}

func (m *member) valuesIn(region string) valueClient {
	c := m.values()
	c.region = region
	return c
}

// versionsOf returns the response of ListSecretVersionIds.
func (c valueClient) versionsOf(secret string) string {
	c.m.f.t.Helper()
	_, answer := c.ask("secretsmanager", "ListSecretVersionIds", fields{"SecretId": secret, "IncludeDeprecated": true, "MaxResults": 100})
	wantText(c.m.f.t, answer, `"VersionId"`)
	return answer
}
