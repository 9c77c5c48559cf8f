//go:build scale

package integration_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	scaleParameters = 20_000
	// A full secret has 100 versions of 64 KiB, and counts about 6.4 MiB toward the quotas.
	fullSecretVersions = 100
	fullValueSize      = 64 << 10
)

// storeValues adds parameters and KMSD_TEST_SECRETS full secrets, and takes them through a backup, two
// restores and a join. The default comes close to the cluster's default byte quota.
func (c *largeCluster) storeValues() {
	secrets, err := strconv.Atoi(cmp.Or(os.Getenv("KMSD_TEST_SECRETS"), "72"))
	must(c.t, "reading KMSD_TEST_SECRETS", 0, err)
	c.ok(c.members[0].admin("config", "set", "quota.account-bytes=512MiB"))
	client, value := c.leader().values(), strings.Repeat("v", fullValueSize)
	c.measureNodes("writing the values", func() { c.fillValues(client, secrets, value) })
	c.keys += 2 // the AWS managed keys of the two services
	b := c.createBackup("values.backup")
	verified := c.members[0].measured("backup verify", "backup", "verify", b.path, "--recovery-identity", c.identity())
	wantText(c.t, verified.stdout, fmt.Sprint(secrets*fullSecretVersions+scaleParameters, " values"))

	client.putSecret("secret-0", "newer")
	client.putParameter("/scale/0", "newer", "Advanced")
	c.restoreAll("restore --keep-newer", b, "--keep-newer")
	client.wantSecret("secret-0", "newer")
	client.wantParameter("/scale/0", "newer")
	c.restoreAll("restore", b, "--remove-newer")
	c.joinNode()
	joined := c.members[len(c.members)-1].values()
	joined.wantSecret("secret-0", value)
	joined.wantParameter("/scale/0", "value")
}

func (c *largeCluster) fillValues(client valueClient, secrets int, value string) {
	client.putParameter("/scale/0", "value", "Advanced")
	for i := range secrets {
		client.createSecret(fmt.Sprint("secret-", i), value, "")
	}
	c.inParallel("writing parameters", scaleParameters-1, func(ctx context.Context, i int) error {
		body := fields{"Name": fmt.Sprint("/scale/", i+1), "Value": "value", "Type": "SecureString", "Tier": "Advanced"}
		return client.write(ctx, "ssm", "PutParameter", body)
	})
	c.inParallel("writing secrets", secrets, func(ctx context.Context, i int) (err error) {
		for n := 1; n < fullSecretVersions && err == nil; n++ {
			body := fields{"SecretId": fmt.Sprint("secret-", i), "SecretString": value, "ClientRequestToken": requestToken()}
			err = client.write(ctx, "secretsmanager", "PutSecretValue", body)
		}
		return err
	})
}

// write retries while the node cannot serve or throttles. An existing parameter means that an earlier
// attempt succeeded.
func (c valueClient) write(ctx context.Context, api, operation string, body fields) error {
	x := c.exchange(api, operation, body)
	for tick, deadline := time.Tick(time.Second), time.Now().Add(waitTimeout); ; <-tick {
		status, answer, err := x.Ask(ctx, c.web, "https://"+c.m.api, time.Now())
		transient := status >= http.StatusInternalServerError || strings.Contains(answer, "Throttling")
		switch {
		case err != nil || status == http.StatusOK || strings.Contains(answer, "ParameterAlreadyExists"):
			return err
		case !transient || time.Now().After(deadline):
			return fmt.Errorf("%s: %d %s", operation, status, answer)
		}
	}
}
