package model_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/test/kit/testcluster"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// TestWritersTakeTurns has many clients write to one secret and one parameter without a pause. They do
// not retry throttled calls, so none may lose too many races.
func TestWritersTakeTurns(t *testing.T) {
	t.Parallel()
	const writers, writesEach = 16, 3
	testcluster.Run(t, testcluster.Options{}, func(t *testing.T, c *testcluster.Cluster) {
		write := func(node int, service, op string, body obj) {
			if _, refusal := c.DoIn(node, testkit.Root, service, op, body); refusal != nil {
				t.Errorf("%s: %v", op, refusal)
			}
		}
		write(0, "secretsmanager", "CreateSecret", obj{"Name": "db"})
		var all sync.WaitGroup
		for w := range writers {
			all.Go(func() {
				for n := range writesEach {
					write(w%3, "secretsmanager", "PutSecretValue", obj{"SecretId": "db", "SecretString": fmt.Sprint(w, n)})
				}
			})
			all.Go(func() {
				for n := range writesEach {
					write(w%3, "ssm", "PutParameter", obj{"Name": "db", "Type": "SecureString", "Value": fmt.Sprint(w, n), "Overwrite": true})
				}
			})
		}
		all.Wait()
	})
}
