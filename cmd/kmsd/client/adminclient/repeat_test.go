package adminclient_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/wire/admin"
)

// After a lost answer, both clients send a read to the next node, and no write, not even one that the cluster
// applies only once.
func TestOnlyReadsAreRepeated(t *testing.T) {
	t.Parallel()
	var repeats atomic.Int32
	_, lossy := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	_, next := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		repeats.Add(1)
		_, _ = w.Write([]byte("{}"))
	})
	load := func(context.Context, ...func(*config.LoadOptions) error) (aws.Config, error) {
		return aws.Config{Region: "us-east-1", Credentials: awscredentials.NewStaticCredentialsProvider("id", "secret", "")}, nil
	}
	for _, d := range admin.Operations {
		operator := newClient(t, adminclient.Config{Endpoint: lossy, Fallbacks: []string{next}, Credentials: credentials})
		application, err := kmsclient.New(t.Context(), kmsclient.Options{Endpoints: []string{lossy, next}, LoadConfig: load})
		if err != nil {
			t.Fatal(err)
		}
		op := admin.Op[struct{}, struct{}]{Declaration: d}
		_, operatorErr := operator.Do(t.Context(), op, nil)
		_, applicationErr := application.Do(t.Context(), op, nil)
		want, writes := int32(2), d.Effect == admin.Writes || d.Effect == admin.WritesOnce
		if writes {
			want = 0
		}
		if got := repeats.Swap(0); got != want || writes != (operatorErr != nil) || writes != (applicationErr != nil) {
			t.Errorf("%s was repeated %d times, not %d: %v, %v", d.Name, got, want, operatorErr, applicationErr)
		}
	}
}
