//go:build keep

package integration_test

import (
	"net/http"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/test/kept"
)

// storesValues reports whether the commit has Secrets Manager and Parameter Store.
func (k *keeper) storesValues() bool {
	var s struct{ ClusterVersion uint32 }
	k.f.members[0].mustAsk("/v1/status", &s)
	return s.ClusterVersion >= fsm.SecretStorage
}

// call runs an operation of another service than KMS that has to succeed.
func (k *keeper) call(api, region, operation string, body obj) kept.Exchange {
	k.t.Helper()
	x := request(k.root, region, operation, body)
	x.Service = api
	if x = k.ask(x); x.Status != http.StatusOK {
		k.t.Fatalf("%v: %d %s", &x, x.Status, x.Answer)
	}
	return x
}

// values creates secrets and parameters with versions, labels, tags, a policy and a replica.
func (k *keeper) values() {
	if !k.storesValues() {
		return
	}
	here, there := k.regions[0], k.regions[1]
	tags := []obj{{"Key": "team", "Value": "blue"}}
	k.call("secretsmanager", here, "CreateSecret", obj{
		"Name": "kept/db", "SecretString": "first", "ClientRequestToken": requestToken(), "Tags": tags,
		"KmsKeyId": "alias/kept/one", "AddReplicaRegions": []obj{{"Region": there}},
	})
	k.call("secretsmanager", here, "PutSecretValue", obj{"SecretId": "kept/db", "SecretBinary": encoded([]byte{0, 1}), "ClientRequestToken": requestToken()})
	k.call("secretsmanager", here, "PutResourcePolicy", obj{"SecretId": "kept/db", "ResourcePolicy": `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Allow","Principal":{"AWS":"` + arn("user", "kept/reader") + `"},"Action":"secretsmanager:DescribeSecret","Resource":"*"}]}`})
	k.call("ssm", here, "PutParameter", obj{"Name": "/kept/list", "Type": "StringList", "Value": "a,b", "Tags": tags})
	for _, tier := range []string{"Standard", "Advanced"} {
		k.call("ssm", here, "PutParameter", obj{"Name": "/kept/secure", "Type": "SecureString", "Value": tier, "Tier": tier, "Overwrite": true})
	}
	k.call("ssm", here, "LabelParameterVersion", obj{"Name": "/kept/secure", "ParameterVersion": 1, "Labels": []string{"first"}})
	k.c.Uses = append(k.c.Uses,
		k.call("secretsmanager", here, "GetSecretValue", obj{"SecretId": "kept/db", "VersionStage": "AWSPREVIOUS"}),
		k.call("secretsmanager", there, "GetSecretValue", obj{"SecretId": "kept/db"}),
		k.call("secretsmanager", here, "GetResourcePolicy", obj{"SecretId": "kept/db"}),
		k.call("ssm", here, "GetParameter", obj{"Name": "/kept/list"}),
		k.call("ssm", here, "GetParameterHistory", obj{"Name": "/kept/secure", "WithDecryption": true}),
	)
}

// logValues writes values that are only in the log. It deletes none, because that would purge the log.
func (k *keeper) logValues() {
	if !k.storesValues() {
		return
	}
	here := k.regions[0]
	k.call("secretsmanager", here, "CreateSecret", obj{"Name": "kept/log", "SecretString": "of the log", "ClientRequestToken": requestToken()})
	k.call("ssm", here, "PutParameter", obj{"Name": "/kept/log", "Type": "String", "Value": "of the log"})
	secret := request(k.root, here, "GetSecretValue", obj{"SecretId": "kept/log"})
	parameter := request(k.root, here, "GetParameter", obj{"Name": "/kept/log"})
	secret.Service, parameter.Service = "secretsmanager", "ssm"
	k.late = append(k.late, secret, parameter)
}
