//go:build slow

package buckets_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testhost"
)

// TestMain lets the test binary be the application that kmsd run starts.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != "application" {
		os.Exit(m.Run())
	}
	fmt.Println("error:", application(context.Background(), os.Args[2]))
}

func dialLoopback(ctx context.Context, network, address string) (net.Conn, error) {
	if !strings.HasPrefix(address, "127.0.0.1:") {
		return nil, fmt.Errorf("%s is not a server of this test", address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// application uses the SDK with the settings of its environment.
func application(ctx context.Context, job string) error {
	client := awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) { t.DialContext = dialLoopback })
	cfg, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(client), config.WithRetryMaxAttempts(1))
	if err != nil {
		return err
	}
	switch job {
	case "settings":
		fmt.Printf("Region=%s S3=%s;", cfg.Region, aws.ToString(s3.NewFromConfig(cfg).Options().BaseEndpoint))
		for _, service := range []string{"KMS", "Secrets Manager", "SSM"} {
			endpoint, _, _ := config.EnvConfig{}.GetServiceBaseEndpoint(ctx, service)
			fmt.Print(endpoint, ";")
		}
	case "upload":
		body := strings.NewReader("from the application")
		_, err = s3.NewFromConfig(cfg).PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String(bucket), Key: aws.String("upload"), Body: body})
	case "encrypt":
		_, err = kms.NewFromConfig(cfg).Encrypt(ctx, &kms.EncryptInput{KeyId: aws.String(alias), Plaintext: []byte("text")})
	}
	return err
}

// checkProgramWithOwnKey starts an application whose S3 key is in a secret.
func (s *store) checkProgramWithOwnKey() {
	run := func(script string, want ...string) {
		s.t.Helper()
		cmd := exec.CommandContext(s.t.Context(), "sh", "-ec", script)
		cmd.Env = s.kms.Env("APP="+os.Args[0], testhost.KeepEnvironment+"=1", "STORE="+*s.s3.Options().BaseEndpoint)
		out, err := cmd.CombinedOutput()
		for _, text := range want {
			if err != nil || !strings.Contains(string(out), text) {
				s.t.Fatalf("%s: %v, want %q in:\n%s", script, err, text, out)
			}
		}
	}
	run(`printf 'AWS_ACCESS_KEY_ID=S3ADMIN\nAWS_SECRET_ACCESS_KEY=S3SECRET\nAWS_REGION=eu-north-1' | kmsd secret put app --env-file -
		echo "AWS_ENDPOINT_URL_S3=$STORE" | kmsd secret put store --env-file -
		echo AWS_REGION=`+realcluster.Region+` | kmsd secret put region --env-file -
		kmsd secret put ca --file "$AWS_CA_BUNDLE"`, "Stored ca")

	node := s.kms.Nodes[0].Endpoint + ";"
	run(`kmsd run --secret app -- "$APP" application settings`, "pass --own-aws", "S3="+node)
	run(`kmsd run --secret app --own-aws -- "$APP" application settings`, "Region=eu-north-1 S3=;"+node+node+node)
	run(`kmsd run --secret app --own-aws --secret store --env AWS_ENDPOINT_URL_S3=secret:store#AWS_ENDPOINT_URL_S3 -- "$APP" application upload`, "error: <nil>")
	s.want("upload", []byte("from the application"))

	// Calls for keys reach kmsd, and need its CA and a key of its own.
	run(`kmsd run --secret app --own-aws -- "$APP" application encrypt`, s.kms.Nodes[0].Endpoint, "unknown authority")
	run(`kmsd run --secret region --own-aws --keep-credentials --file AWS_CA_BUNDLE=secret:ca -- "$APP" application encrypt`, "error: <nil>")
}
