package kmsclient

import (
	"context"
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
)

func TestStoredOnlyHasNoCredentialsForAWS(t *testing.T) {
	t.Parallel()
	load := func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) {
		variables := config.EnvConfig{Credentials: aws.Credentials{AccessKeyID: "id", SecretAccessKey: "secret"}}
		return aws.Config{ConfigSources: []any{variables}}, nil
	}
	const node, atAWS = "https://kms.example.com", "https://ssm.us-east-1.amazonaws.com"
	for _, tt := range []struct {
		env  map[string]string
		want error
	}{
		{map[string]string{"AWS_ENDPOINT_URL": node}, nil},
		{nil, ErrNoCredentials},
		{map[string]string{"AWS_ENDPOINT_URL": atAWS}, ErrNoCredentials},
		{map[string]string{"AWS_ENDPOINT_URL": node, "AWS_ENDPOINT_URL_SSM": atAWS}, ErrNoCredentials},
	} {
		c, err := New(t.Context(), Options{NoAWS: true, StoredOnly: true, LoadConfig: load, Getenv: func(name string) string { return tt.env[name] }})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Credentials(t.Context()); !errors.Is(err, tt.want) {
			t.Errorf("%v: got %v, want %v", tt.env, err, tt.want)
		}
	}
}
