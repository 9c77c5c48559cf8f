package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
)

// An api is how requests name a service: in their signature, and in X-Amz-Target.
type api struct{ service, target string }

func apiOf(operation string) api {
	switch {
	case strings.Contains(operation, "Secret"):
		return api{"secretsmanager", "secretsmanager"}
	case strings.Contains(operation, "Parameter"):
		return api{"ssm", "AmazonSSM"}
	}
	return api{"kms", "TrentService"}
}

// storedSecret creates a secret, and returns the request that reads it.
func storedSecret(c *client, key string, size int) (object, error) {
	name := "payments-app/" + rand.Text()
	in := object{"Name": name, "KmsKeyId": key, "SecretString": random(size)[:size], "ClientRequestToken": rand.Text() + rand.Text()}
	return object{"SecretId": name}, c.ask("CreateSecret", in, new(object))
}

// Writes go to secretsWritten secrets in turn, so that none gets more than versionsKept versions.
// No server then deletes a version or refuses one.
const secretsWritten, versionsKept = 2000, 100

// A writeCounter counts the writes of all connections.
type writeCounter struct{ atomic.Int64 }

// next returns the number of the secret to write, and whether this write creates it.
func (c *writeCounter) next() (secret int, isNew bool, err error) {
	n := int(c.Add(1) - 1)
	if n >= secretsWritten*versionsKept {
		return 0, false, errors.New("the secrets have reached their version limit; lower -time or -rounds")
	}
	return n % secretsWritten, n < secretsWritten, nil
}

// createSecrets makes the first write to each secret, so that all later ones add a version.
func createSecrets(open newCaller) error {
	callers, err := openAll(open, 32)
	defer closeAll(callers)
	if err != nil {
		return err
	}
	return share(callers, secretsWritten)
}

// secretWriters returns callers that add a version with a new value in each call.
func secretWriters(clients []*client, keys []string, size int) (newCaller, error) {
	if kind := clients[0].kind; kind == sdkClient || kind == reconnectingClient {
		return nil, fmt.Errorf("the client %q does not write secrets", kind)
	}
	var writes writeCounter
	open := leanCallers(clients, func(c *client, _ int) requests {
		return func() ([]byte, error) {
			secret, isNew, err := writes.next()
			version := fmt.Sprintf(`"SecretString":%q,"ClientRequestToken":%q`, random(size)[:size], (rand.Text() + rand.Text())[:36])
			if isNew {
				body := fmt.Appendf(nil, `{"Name":"payments-app/%d","KmsKeyId":%q,%s}`, secret, keys[secret%len(keys)], version)
				return c.text("CreateSecret", body), err
			}
			return c.text("PutSecretValue", fmt.Appendf(nil, `{"SecretId":"payments-app/%d",%s}`, secret, version)), err
		}
	})
	return open, createSecrets(open)
}

// storedParameter creates a SecureString, and returns the request that decrypts it.
func storedParameter(c *client, key string, size int) (object, error) {
	name := "/payments-app/" + rand.Text()
	in := object{"Name": name, "KeyId": key, "Type": "SecureString", "Value": random(size)[:size]}
	return object{"Name": name, "WithDecryption": true}, c.ask("PutParameter", in, new(object))
}

// compareSecrets measures the reads of a secret and of a SecureString beside Decrypt, on one cluster.
func (p *plan) compareSecrets(ctx context.Context, w work) error {
	works := []work{w, w, w}
	works[1].op, works[2].op = "GetSecretValue", "GetParameter"
	rows, err := p.measureEach(ctx, []starter{p.programs[0].starter(p.tls)}, works)
	printRows(rows)
	return err
}
