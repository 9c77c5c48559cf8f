package clients_test

import (
	"maps"
	"strings"
)

const (
	secretName    = "shop/db"
	noSuchSecret  = "Secrets Manager can't find the specified secret."
	unicodeSecret = "pässword \"\\<&> \U0001F511\n"
)

// allBytes is a binary value that is not UTF-8.
var allBytes = func() (b []byte) {
	for i := range 256 {
		b = append(b, byte(i))
	}
	return b
}()

// ofSecret returns the parameters of a call on secretName.
func ofSecret(more object) object {
	params := object{"SecretId": secretName}
	maps.Copy(params, more)
	return params
}

func secretsScript(s *script) {
	arn := pattern("ARN", "arn:aws:secretsmanager:"+s.region+":"+account+":secret:shop/db-[A-Za-z0-9]{6}")
	create := object{"Name": secretName, "SecretString": unicodeSecret, "Tags": tagList("team", "shop")}
	first := s.ok("CreateSecret", create, object{"ARN": arn, "Name": secretName, "VersionId": uuid})["VersionId"].(string)
	s.fails("CreateSecret", create, "ResourceExistsException", "the secret shop/db already exists")
	s.ok("CreateSecret", object{"Name": "shop/cache", "SecretString": "cached"}, nil)
	second := secretVersions(s, first)
	secretMetadata(s)
	secretLists(s, first, second)
	secretPolicies(s)
	secretReplicas(s)
	secretRotation(s)
	secretDeletion(s)
	if s.sdk == "debian" {
		s.covered(22)
		return
	}
	s.covered(23)
}

func secretVersions(s *script, first string) (second string) {
	current, previous := listOf("AWSCURRENT"), listOf("AWSPREVIOUS")
	s.ok("GetSecretValue", ofSecret(nil), object{"SecretString": unicodeSecret, "SecretBinary": nil, "CreatedDate": packedTime})
	binary := packed(allBytes)
	second = s.ok("PutSecretValue", ofSecret(object{"SecretBinary": binary}), object{"VersionStages": current})["VersionId"].(string)
	s.ok("GetSecretValue", ofSecret(nil), object{"SecretString": nil, "SecretBinary": binary, "VersionId": second})
	s.fails("PutSecretValue", ofSecret(object{"SecretString": "other", "ClientRequestToken": second}), "ResourceExistsException", second)
	move := ofSecret(object{"VersionStage": "AWSCURRENT", "MoveToVersionId": first})
	s.fails("UpdateSecretVersionStage", move, "InvalidParameterException", "RemoveFromVersionId")
	move["RemoveFromVersionId"] = second
	s.ok("UpdateSecretVersionStage", move, object{"Name": secretName})
	s.ok("DescribeSecret", ofSecret(nil), object{"VersionIdsToStages": object{first: current, second: previous}})
	return second
}

func secretMetadata(s *script) {
	s.ok("UpdateSecret", ofSecret(object{"Description": "the database"}), object{"VersionId": nil})
	s.ok("TagResource", ofSecret(object{"Tags": tagList("stage", "live")}), nil)
	s.ok("UntagResource", ofSecret(object{"TagKeys": listOf("team")}), nil)
	s.ok("DescribeSecret", ofSecret(nil), object{
		"Description": "the database", "Tags": tagList("stage", "live"), "KmsKeyId": nil, "RotationEnabled": nil,
		"CreatedDate": packedTime, "LastChangedDate": packedTime, "DeletedDate": nil,
	})
	s.ok("GetRandomPassword", object{"PasswordLength": 20, "ExcludePunctuation": true},
		object{"RandomPassword": pattern("password", "[A-Za-z0-9]{20}")})
}

func secretLists(s *script, first, second string) {
	byName := object{"Filters": listOf(object{"Key": "name", "Values": listOf("shop/")})}
	s.pages("ListSecrets", byName, "SecretList", "Name", "shop/cache", secretName)
	s.fails("ListSecrets", object{"NextToken": "made up"}, "InvalidNextTokenException", "")
	s.ok("ListSecretVersionIds", ofSecret(nil), object{"Versions": listOf(object{"CreatedDate": packedTime}, object{"CreatedDate": packedTime})})
	if s.sdk == "debian" {
		return
	}
	if s.sdk != "python" { // boto3 has no paginators for these
		s.pages("ListSecretVersionIds", ofSecret(nil), "Versions", "VersionId", first, second)
		s.pages("BatchGetSecretValue", byName, "SecretValues", "SecretString", "cached", unicodeSecret)
	}
	s.ok("BatchGetSecretValue", object{"SecretIdList": listOf("shop/cache", "missing")}, object{
		"SecretValues": listOf(object{"Name": "shop/cache", "SecretString": "cached"}),
		"Errors":       listOf(object{"SecretId": "missing", "ErrorCode": "ResourceNotFoundException", "Message": noSuchSecret}),
	})
}

func secretPolicies(s *script) {
	public := ofSecret(object{"ResourcePolicy": resourcePolicy("*", "secretsmanager:GetSecretValue", "*")})
	s.ok("ValidateResourcePolicy", public, object{"ValidationErrors": listOf(object{"CheckName": "BlockPublicPolicyCheck"})})
	public["BlockPublicPolicy"] = true
	s.fails("PutResourcePolicy", public, "PublicPolicyException", "Public access")
	s.fails("PutResourcePolicy", ofSecret(object{"ResourcePolicy": "{"}), "MalformedPolicyDocumentException", "")
	own := ofSecret(object{"ResourcePolicy": resourcePolicy(account, "secretsmanager:GetSecretValue", "*")})
	s.ok("ValidateResourcePolicy", own, object{"PolicyValidationPassed": true})
	s.ok("PutResourcePolicy", own, object{"Name": secretName})
	s.ok("GetResourcePolicy", ofSecret(nil), object{"ResourcePolicy": pattern("policy", `(?s).*"Effect" : "Allow".*`)})
	s.ok("DeleteResourcePolicy", ofSecret(nil), object{"Name": secretName})
	s.ok("GetResourcePolicy", ofSecret(nil), object{"ResourcePolicy": nil})
}

// secretReplicas promotes a replica in the script's own Region, whose primary is made with the SDK for Go.
func secretReplicas(s *script) {
	other := strings.TrimSuffix(s.region, "1") + "2"
	s.ok("ReplicateSecretToRegions", ofSecret(object{"AddReplicaRegions": listOf(object{"Region": other})}),
		object{"ReplicationStatus": listOf(object{"Region": other, "Status": "InSync"})})
	there := newGoScript(s.t, s.service, other)
	there.ok("GetSecretValue", ofSecret(nil), object{"SecretString": unicodeSecret})
	s.ok("RemoveRegionsFromReplication", ofSecret(object{"RemoveReplicaRegions": listOf(other)}), nil)
	there.fails("GetSecretValue", ofSecret(nil), "ResourceNotFoundException", noSuchSecret)

	there.ok("CreateSecret", object{"Name": "moved", "SecretString": "x", "AddReplicaRegions": listOf(object{"Region": s.region})}, nil)
	s.ok("DescribeSecret", object{"SecretId": "moved"}, object{"PrimaryRegion": other})
	s.ok("StopReplicationToReplica", object{"SecretId": "moved"}, nil)
	s.ok("PutSecretValue", object{"SecretId": "moved", "SecretString": "y"}, nil)
}

func secretRotation(s *script) {
	const name = "shop/cache"
	s.fails("RotateSecret", object{"SecretId": name}, "InvalidRequestException", "No Lambda rotation function ARN")
	function := "arn:aws:lambda:" + s.region + ":" + account + ":function:kmsd-random-password"
	rules := object{"AutomaticallyAfterDays": 30.0}
	version := s.ok("RotateSecret", object{"SecretId": name, "RotationLambdaARN": function, "RotationRules": rules},
		object{"VersionId": uuid})["VersionId"]
	await(s.t, "the rotation", func() bool { return s.ok("GetSecretValue", object{"SecretId": name}, nil)["VersionId"] == version })
	s.ok("DescribeSecret", object{"SecretId": name}, object{"RotationEnabled": true, "RotationLambdaARN": function, "RotationRules": rules})
	s.ok("CancelRotateSecret", object{"SecretId": name}, object{"Name": name})
	s.ok("DescribeSecret", object{"SecretId": name}, object{"RotationEnabled": false})
}

func secretDeletion(s *script) {
	s.ok("DeleteSecret", ofSecret(object{"RecoveryWindowInDays": 7}), object{"Name": secretName})
	s.fails("GetSecretValue", ofSecret(nil), "InvalidRequestException", "was marked for deletion")
	s.fails("CreateSecret", object{"Name": secretName}, "InvalidRequestException", "scheduled for deletion")
	s.ok("RestoreSecret", ofSecret(nil), object{"Name": secretName})
	s.ok("GetSecretValue", ofSecret(nil), object{"SecretString": unicodeSecret})
	s.ok("DeleteSecret", ofSecret(object{"ForceDeleteWithoutRecovery": true}), object{"DeletionDate": packedTime})
	s.fails("DescribeSecret", ofSecret(nil), "ResourceNotFoundException", noSuchSecret)
}
