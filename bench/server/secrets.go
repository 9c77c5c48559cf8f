package main

import (
	"context"
	"crypto/rand"
	"strings"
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
