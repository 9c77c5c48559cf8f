//go:build keep

package integration_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/test/kit/archives"
)

// call runs an operation of another service than KMS that has to succeed.
func (k *keeper) call(api, region, operation string, body obj) archives.Exchange {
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

// versions creates a secret with five versions, of which two have no label, and reads each by its ID.
func (k *keeper) versions() {
	here := k.regions[0]
	secret := k.newSecret(obj{"Name": "kept/versions"})
	var ids []string
	for i, label := range []string{"AWSCURRENT", "AWSCURRENT", "custom", "AWSCURRENT", "AWSCURRENT"} {
		id := requestToken()
		k.call("secretsmanager", here, "PutSecretValue", obj{
			"SecretId": secret, "SecretString": fmt.Sprint("version ", i+1), "ClientRequestToken": id, "VersionStages": []string{label},
		})
		ids = append(ids, id)
	}
	for _, id := range ids {
		k.c.Uses = append(k.c.Uses, k.call("secretsmanager", here, "GetSecretValue", obj{"SecretId": secret, "VersionId": id}))
	}
}

// logValues writes values that are only in the log. It deletes none, because that would purge the log.
func (k *keeper) logValues() {
	here := k.regions[0]
	k.call("secretsmanager", here, "CreateSecret", obj{"Name": "kept/log", "SecretString": "of the log", "ClientRequestToken": requestToken()})
	k.call("ssm", here, "PutParameter", obj{"Name": "/kept/log", "Type": "String", "Value": "of the log"})
	k.call("ssm", here, "LabelParameterVersion", obj{"Name": "/kept/log", "Labels": []string{"stays", "goes"}})
	k.call("ssm", here, "UnlabelParameterVersion", obj{"Name": "/kept/log", "ParameterVersion": 1, "Labels": []string{"goes"}})
	k.call("ssm", here, "AddTagsToResource", obj{"ResourceType": "Parameter", "ResourceId": "/kept/log", "Tags": []obj{{"Key": "in", "Value": "log"}}})
	secret := request(k.root, here, "GetSecretValue", obj{"SecretId": "kept/log"})
	parameter := request(k.root, here, "GetParameter", obj{"Name": "/kept/log"})
	secret.Service, parameter.Service = "secretsmanager", "ssm"
	k.late = append(k.late, secret, parameter)
}

// schedules creates values that rotate, expire or await deletion, and the settings of both services.
func (k *keeper) schedules() {
	const function = "arn:aws:lambda:eu-central-1:111122223333:function:"
	here, dir := k.regions[0], k.t.TempDir()
	for name, text := range map[string]string{ // no secret uses this function, so that nodes dial nothing
		"signing.key":    requestToken(),
		"functions.yaml": function + "kept: {url: 'https://localhost:1/kept', accounts: ['111122223333'], key-file: signing.key}",
	} {
		must(k.t, "writing "+name, 0, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	k.f.ok(k.f.members[0].admin("config", "set", "rotation.functions="+filepath.Join(dir, "functions.yaml")))
	for _, name := range []string{"kept/rotated", "kept/ending", "kept/gone"} {
		k.call("secretsmanager", here, "CreateSecret", obj{"Name": name, "SecretString": "initial", "ClientRequestToken": requestToken()})
	}
	k.call("secretsmanager", here, "RotateSecret", obj{"SecretId": "kept/rotated", "ClientRequestToken": requestToken(),
		"RotationLambdaARN": function + "kmsd-random-password", "RotationRules": obj{"AutomaticallyAfterDays": 30}})
	poll(k.t, pollInterval, "the secret's rotation", func() bool {
		return strings.Contains(k.call("secretsmanager", here, "DescribeSecret", obj{"SecretId": "kept/rotated"}).Answer, "LastRotatedDate")
	})
	k.noteAuthor("kept/rotated", "built-in rotation")
	k.rotateField()
	k.call("secretsmanager", here, "DeleteSecret", obj{"SecretId": "kept/ending", "RecoveryWindowInDays": 7})
	k.call("secretsmanager", here, "DeleteSecret", obj{"SecretId": "kept/gone", "ForceDeleteWithoutRecovery": true})

	k.call("ssm", here, "PutParameter", obj{"Name": "/kept/expiring", "Type": "String", "Value": "for a year", "Tier": "Advanced", "Policies": `[` +
		`{"Type":"Expiration","Version":"1.0","Attributes":{"Timestamp":"` + time.Now().UTC().AddDate(1, 0, 0).Format(time.RFC3339) + `"}},` +
		`{"Type":"ExpirationNotification","Version":"1.0","Attributes":{"Before":"14","Unit":"Days"}}]`})
	k.call("ssm", here, "PutResourcePolicy", obj{"ResourceArn": sharedParameter, "Policy": `{"Version":"2012-10-17","Statement":[` +
		`{"Effect":"Allow","Principal":{"AWS":"` + tenant + `"},"Action":"ssm:GetParameter","Resource":"` + sharedParameter + `"}]}`})
	k.call("ssm", here, "UpdateServiceSetting", obj{"SettingId": tierSetting, "SettingValue": "Intelligent-Tiering"})
}

// rotateField creates a secret whose rotation replaces one chosen field.
func (k *keeper) rotateField() {
	k.newSecret(obj{"Name": "kept/fields", "SecretString": `{"SESSION_KEY":"initial","password":"stays"}`})
	k.remote("secret", "rotate", "kept/fields", "--field", "SESSION_KEY", "--every", "30d", "--region", k.regions[0], "--yes")
}

const (
	sharedParameter = "arn:aws:ssm:eu-central-1:111122223333:parameter/kept/expiring"
	tierSetting     = "/ssm/parameter-store/default-parameter-tier"
)

// readValues records the metadata of secrets and parameters. It leaves out the secrets whose date of
// last access may not be in the state yet.
func (k *keeper) readValues() {
	here := k.regions[0]
	k.c.Reads = append(k.c.Reads,
		k.call("secretsmanager", here, "DescribeSecret", obj{"SecretId": "kept/db"}),
		k.call("secretsmanager", here, "DescribeSecret", obj{"SecretId": "kept/rotated"}),
		k.call("secretsmanager", here, "DescribeSecret", obj{"SecretId": "kept/ending"}),
		k.call("secretsmanager", here, "DescribeSecret", obj{"SecretId": "kept/fields"}),
		k.call("secretsmanager", here, "ListSecretVersionIds", obj{"SecretId": "kept/db", "IncludeDeprecated": true}),
		k.call("secretsmanager", here, "ListSecretVersionIds", obj{"SecretId": "kept/versions", "IncludeDeprecated": true}),
		k.call("secretsmanager", here, "ListSecretVersionIds", obj{"SecretId": "kept/versions"}),
		k.call("ssm", here, "DescribeParameters", obj{}),
		k.call("ssm", here, "ListTagsForResource", obj{"ResourceType": "Parameter", "ResourceId": "/kept/list"}),
		k.call("ssm", here, "GetResourcePolicies", obj{"ResourceArn": sharedParameter}),
		k.call("ssm", here, "GetServiceSetting", obj{"SettingId": tierSetting}),
	)
}

// objects creates KMIP objects in each state and of each kind.
func (k *keeper) objects() {
	c, activate := k.kmip, &payloads.ActivateRequestPayload{}
	c.command("object", "create", "invoices", "--client", c.name)
	c.create("pre-active")
	c.create("active", activate)
	c.create("deactivated", activate, &payloads.RevokeRequestPayload{
		RevocationReason: kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeSuperseded},
	})
	c.create("compromised", activate, &payloads.RevokeRequestPayload{
		RevocationReason: kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeKeyCompromise}, CompromiseOccurrenceDate: new(time.Now()),
	})
	c.create("destroyed", &payloads.DestroyRequestPayload{})
	pair := c.must(&payloads.CreateKeyPairRequestPayload{CommonTemplateAttribute: &kmip.TemplateAttribute{Attribute: []kmip.Attribute{
		{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmRSA},
		{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(2048)},
	}}}).(*payloads.CreateKeyPairResponsePayload)
	c.record(pair.PrivateKeyUniqueIdentifier)
	c.record(pair.PublicKeyUniqueIdentifier)
	c.record(c.must(&payloads.RegisterRequestPayload{ObjectType: kmip.ObjectTypeSecretData, Object: &kmip.SecretData{
		SecretDataType: kmip.SecretDataTypePassword,
		KeyBlock: kmip.KeyBlock{KeyFormatType: kmip.KeyFormatTypeOpaque, KeyValue: &kmip.KeyValue{
			Plain: &kmip.PlainKeyValue{KeyMaterial: kmip.KeyMaterial{Bytes: new(randomSecret())}},
		}},
	}}).(*payloads.RegisterResponsePayload).UniqueIdentifier)
}

// logObjects makes changes of KMIP that are only in the log.
func (k *keeper) logObjects() {
	k.kmip.create("of the log", &payloads.ActivateRequestPayload{})
	k.kmip.command("client", "renew", k.kmip.name, "--new-key", "--out", k.t.TempDir())
	k.kmip.command("client", "create", "gone", "--key", "alias/kept/log", "--region", k.regions[0], "--server", "localhost", "--out", k.t.TempDir())
	k.kmip.command("client", "revoke", "gone", "--yes")
}

// consoleLink creates a sign-in link that nobody uses.
func (k *keeper) consoleLink() {
	m := k.f.members[0]
	k.f.ok(m.admin("console", "--endpoint", "https://"+m.api, "--ca-bundle", k.f.root.APICAFile))
}
