package clients_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
)

// The writes stay below the 100 versions that are kept.
const (
	writers       = 16
	writesEach    = 3
	writersRegion = "us-writers-1"
)

// writeConcurrently runs a client for each writer, spread over the nodes and with the SDK's default
// retries. It returns the acknowledged values by version.
func writeConcurrently(t *testing.T, write func(ctx context.Context, cfg aws.Config, value string) (string, error)) map[string]string {
	var mu sync.Mutex
	var all sync.WaitGroup
	values := map[string]string{}
	for w := range writers {
		all.Go(func() {
			for n := range writesEach {
				value := fmt.Sprintf("writer %d, value %d", w, n)
				version, err := write(t.Context(), defaultConfig(dev.endpoints[w%nodes], writersRegion), value)
				if err != nil {
					t.Errorf("%s: %v", value, err)
					return
				}
				mu.Lock()
				values[version] = value
				mu.Unlock()
			}
		})
	}
	all.Wait()
	same(t, "the number of acknowledged versions", writers*writesEach, len(values))
	return values
}

// TestConcurrentSecretWriters is not parallel, so that the other tests do not overload the nodes.
func TestConcurrentSecretWriters(t *testing.T) {
	s := newGoScript(t, "secretsmanager", writersRegion)
	s.ok("CreateSecret", object{"Name": secretName}, nil)
	values := writeConcurrently(t, func(ctx context.Context, cfg aws.Config, value string) (string, error) {
		in := &secretsmanager.PutSecretValueInput{SecretId: aws.String(secretName), SecretString: &value}
		out, err := secretsmanager.NewFromConfig(cfg).PutSecretValue(ctx, in)
		if err != nil {
			return "", err
		}
		return *out.VersionId, nil
	})
	for version, value := range values {
		s.ok("GetSecretValue", ofSecret(object{"VersionId": version}), object{"SecretString": value})
	}
	listed := s.ok("ListSecretVersionIds", ofSecret(object{"IncludeDeprecated": true, "MaxResults": 100}), nil)
	same(t, "the number of versions", len(values), len(listed["Versions"].([]any)))
}

// TestConcurrentParameterWriters also races for the creation of the parameter and its default key.
func TestConcurrentParameterWriters(t *testing.T) {
	values := writeConcurrently(t, func(ctx context.Context, cfg aws.Config, value string) (string, error) {
		in := &ssm.PutParameterInput{Name: aws.String(passwordParameter), Type: "SecureString", Value: &value, Overwrite: aws.Bool(true)}
		out, err := ssm.NewFromConfig(cfg).PutParameter(ctx, in)
		if err != nil {
			return "", err
		}
		return strconv.FormatInt(out.Version, 10), nil
	})
	s := newGoScript(t, "ssm", writersRegion)
	for version, value := range values {
		s.ok("GetParameter", object{"Name": passwordParameter + ":" + version, "WithDecryption": true}, object{"Parameter": object{"Value": value}})
	}
	s.ok("GetParameter", object{"Name": passwordParameter}, object{"Parameter": object{"Version": float64(len(values))}})
}
