package accesscmd

import (
	"slices"
	"strings"
)

// writingKeyActions are what a service needs to store a value, or to move it to another key.
var writingKeyActions = []string{"kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"}

func (r rights) allSecrets() []string { return slices.Concat(r.Secrets, r.WriteSecrets) }

func (r rights) allParameters() []string {
	return slices.Concat(trees(r.Paths), r.ReadParameters, r.WriteParameters)
}

// trees returns the patterns for some paths and everything below them.
func trees(paths []string) (patterns []string) {
	for _, path := range paths {
		patterns = append(patterns, path, path+anyBelow)
	}
	return patterns
}

// valueStatements returns the statements that allow the use of secrets and parameters.
func (r rights) valueStatements() (list []statement) {
	add := func(s statement, contextKey string, onKey ...string) {
		if len(s.Resource) > 0 {
			list = append(list, s, keysFor(s, contextKey, onKey))
		}
	}
	add(allow(readSecrets, r.Secrets, "secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue"), "SecretARN", "kms:Decrypt")
	add(allow(readPaths, trees(r.Paths), "ssm:GetParameter", "ssm:GetParameters", "ssm:GetParametersByPath"), "PARAMETER_ARN", "kms:Decrypt")
	add(allow(writeSecrets, r.WriteSecrets,
		"secretsmanager:CreateSecret", "secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue", "secretsmanager:ListSecretVersionIds",
		"secretsmanager:PutSecretValue", "secretsmanager:UpdateSecret", "secretsmanager:UpdateSecretVersionStage"),
		"SecretARN", writingKeyActions...)
	add(allow(readParameters, r.ReadParameters, "ssm:GetParameter", "ssm:GetParameters"), "PARAMETER_ARN", "kms:Decrypt")
	add(allow(writeParameters, r.WriteParameters, "ssm:GetParameter", "ssm:GetParameterHistory", "ssm:GetParameters", "ssm:PutParameter"),
		"PARAMETER_ARN", writingKeyActions...)

	// GetParametersByPath returns everything below its resource, so a single name must not get it.
	var paths []string
	for _, entry := range slices.Concat(r.ReadParameters, r.WriteParameters) {
		if path, ok := strings.CutSuffix(entry, anyBelow); ok {
			paths = append(paths, path)
		}
	}
	return append(list, allow("ParameterTrees", trees(paths), "ssm:GetParametersByPath"))
}

// browsingStatements returns the statements for the lists and details that people need. The last one is never empty, so
// that every team has a policy.
func (r rights) browsingStatements() []statement {
	var lists, allKeys []string
	if r.ListsKeys {
		allKeys = []string{"*"}
	} else if r.usesKeys() {
		lists = append(lists, "kms:ListAliases", "kms:ListKeys")
	}
	if len(r.allSecrets()) > 0 {
		lists = append(lists, "secretsmanager:ListSecrets")
	}
	if len(r.allParameters()) > 0 {
		lists = append(lists, "ssm:DescribeParameters")
	}
	return []statement{
		allow("SecretDetails", r.allSecrets(), "secretsmanager:GetResourcePolicy", "secretsmanager:ListSecretVersionIds"),
		allow("ParameterDetails", r.allParameters(), "ssm:GetParameterHistory", "ssm:GetResourcePolicies", "ssm:ListTagsForResource"),
		allow(findKeys, allKeys, "kms:ListAliases", "kms:ListKeys"),
		allow(peopleLists, []string{"*"}, append(lists, "sts:GetCallerIdentity")...),
	}
}

// keysFor returns the statement that lets a service use the keys of another statement's values. It selects the keys by
// encryption context, because a list would miss those of later versions and of moved values.
func keysFor(values statement, contextKey string, actions []string) statement {
	var services []string
	for _, arn := range values.Resource {
		services = append(services, viaService(arn))
	}
	s := allow("KeysOf"+values.Sid, []string{"*"}, actions...)
	s.Condition = conditions{
		"StringEquals": {"kms:ViaService": sortedSet(services)},
		"StringLike":   {"kms:EncryptionContext:" + contextKey: values.Resource},
	}
	return s
}
