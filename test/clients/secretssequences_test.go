package clients_test

import "testing"

// These tests send the kinds of requests that External Secrets and chamber send, with the SDK that
// both use. They do not run the programs.

func filter(key, option string, values ...any) object {
	f := object{"Key": key, "Values": values}
	if option != "" {
		f["Option"] = option
	}
	return f
}

func TestExternalSecretsRequestsToSecretsManager(t *testing.T) {
	t.Parallel()
	s := newGoScript(t, "secretsmanager", "us-external-1")
	managed := tagList("managed-by", "external-secrets")
	const first, second = "00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002"

	// A PushSecret creates a binary secret, and later updates it if it has the controller's tag.
	s.fails("GetSecretValue", ofSecret(nil), "ResourceNotFoundException", noSuchSecret)
	s.ok("CreateSecret", object{"Name": secretName, "SecretBinary": packed([]byte("a")), "Tags": managed, "ClientRequestToken": first}, nil)
	s.ok("DescribeSecret", ofSecret(nil), object{"Tags": managed})
	s.ok("PutSecretValue", ofSecret(object{"SecretBinary": packed([]byte("b")), "ClientRequestToken": second}), object{"VersionId": second})

	// An ExternalSecret reads by stage or version, or finds secrets by name or tags.
	s.ok("GetSecretValue", ofSecret(object{"VersionStage": "AWSCURRENT"}), object{"SecretBinary": packed([]byte("b"))})
	s.ok("GetSecretValue", ofSecret(object{"VersionId": first}), object{"SecretBinary": packed([]byte("a"))})
	filters := listOf(filter("tag-key", "", "managed-by"), filter("tag-value", "", "external-secrets"), filter("name", "", "shop"))
	s.pages("ListSecrets", object{"Filters": filters}, "SecretList", "Name", secretName)
	s.pages("BatchGetSecretValue", object{"Filters": filters}, "SecretValues", "Name", secretName)

	s.ok("DeleteSecret", ofSecret(object{"RecoveryWindowInDays": 30}), nil)
	s.fails("GetSecretValue", ofSecret(nil), "InvalidRequestException", "was marked for deletion")
}

func TestExternalSecretsRequestsToParameterStore(t *testing.T) {
	t.Parallel()
	s := newGoScript(t, "ssm", "us-external-1")
	managed := tagList("managed-by", "external-secrets")
	get := object{"Name": passwordParameter, "WithDecryption": true}
	s.fails("GetParameter", get, "ParameterNotFound", "")
	s.ok("PutParameter", object{
		"Name": passwordParameter, "Type": "SecureString", "KeyId": "alias/aws/ssm", "Value": "a", "Overwrite": false, "Tags": managed,
	}, nil)
	s.ok("ListTagsForResource", object{"ResourceType": "Parameter", "ResourceId": passwordParameter}, object{"TagList": managed})
	s.ok("PutParameter", object{"Name": passwordParameter, "Type": "SecureString", "KeyId": "alias/aws/ssm", "Value": "b", "Overwrite": true}, nil)
	s.ok("GetParameter", get, object{"Parameter": object{"Value": "b"}})
	s.pages("GetParametersByPath", object{"Path": "/", "Recursive": true, "WithDecryption": true}, "Parameters", "Value", "b")
	filters := listOf(filter("tag:managed-by", "Equals", "external-secrets"), filter("Path", "Recursive", "/shop"))
	s.pages("DescribeParameters", object{"ParameterFilters": filters}, "Parameters", "Name", passwordParameter)
	s.ok("DeleteParameter", object{"Name": passwordParameter}, nil)
}

func TestChamberRequests(t *testing.T) {
	t.Parallel()
	s := newGoScript(t, "ssm", "us-chamber-1")
	const name = "/orders/db_password"
	get := object{"Names": listOf(name), "WithDecryption": true}
	s.ok("GetParameters", get, object{"Parameters": listOf(), "InvalidParameters": listOf(name)})
	for _, version := range []string{"1", "2"} { // chamber keeps its own version number in the description
		s.ok("PutParameter", object{
			"Name": name, "Type": "SecureString", "KeyId": "alias/aws/ssm", "Value": "value " + version, "Overwrite": true, "Description": version,
		}, nil)
		s.ok("GetParameters", get, object{"Parameters": listOf(object{"Value": "value " + version})})
		s.ok("DescribeParameters", object{"ParameterFilters": listOf(filter("Path", "OneLevel", "/orders"))}, object{"Parameters": listOf(
			object{"Name": name, "Description": version, "LastModifiedUser": rootIdentity["Arn"], "LastModifiedDate": packedTime})})
	}
	s.pages("GetParameterHistory", object{"Name": name, "WithDecryption": true}, "Parameters", "Description", "1", "2")
	s.pages("DescribeParameters", object{"ParameterFilters": listOf(filter("Name", "BeginsWith", "/orders"))}, "Parameters", "Name", name)
	byPath := object{"Path": "/orders/", "WithDecryption": true}
	s.pages("GetParametersByPath", byPath, "Parameters", "Value", "value 2")
	s.ok("LabelParameterVersion", object{"Name": name, "ParameterVersion": 1, "Labels": listOf("live")}, nil)
	byPath["ParameterFilters"] = listOf(filter("Label", "Equals", "live"))
	s.pages("GetParametersByPath", byPath, "Parameters", "Value", "value 1")
	s.ok("DeleteParameter", object{"Name": name}, nil)
}
