package rights

import (
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// The IDs of the statements from which Set.ForPeople and Set.ListsKeys are read back.
const (
	peopleLists = "People"
	findKeys    = "FindKeys"
)

// onValues allows actions on a kind's secrets or parameters, and lets their service use their keys.
func onValues(actions ...string) builder {
	return func(k *Kind, r Set) []Statement {
		contextKey, lookup := "SecretARN", "secretsmanager:GetResourcePolicy"
		if k.Resource == Parameters {
			contextKey, lookup = "PARAMETER_ARN", "ssm:ListTagsForResource"
		}
		s := allow(k.sid, k.Patterns(r), actions...)
		if k.Access == Manage {
			return []Statement{s}
		}
		if r.Edition >= thirdEdition && !r.ForPeople { // people have it among the details
			s.Action = sortedSet(slices.Concat(actions, []string{lookup}))
		}
		onKey := []string{"kms:Decrypt"}
		if k.Access == Write { // to store a value, or to move it to another key
			onKey = append(onKey, "kms:Encrypt", "kms:GenerateDataKey")
		}
		return []Statement{s, keysFor(s, contextKey, onKey)}
	}
}

// keysFor returns the statement that lets a service use the keys of another statement's values. It selects the keys by
// encryption context, because a list would miss those of later versions and of moved values.
func keysFor(values Statement, contextKey string, actions []string) Statement {
	var services []string
	for _, arn := range values.Resource {
		services = append(services, viaService(arn))
	}
	s := allow("KeysOf"+values.Sid, []string{"*"}, actions...)
	s.Condition = Conditions{
		"StringEquals": {"kms:ViaService": sortedSet(services)},
		"StringLike":   {"kms:EncryptionContext:" + contextKey: values.Resource},
	}
	return s
}

// viaService returns kms:ViaService for the service that stores a value.
func viaService(value string) string {
	arn, _ := awstypes.ParseARN(value)
	return arn.Service + "." + arn.Region + ".amazonaws.com"
}

// treeStatement allows GetParametersByPath for the prefixes of parameters. That returns everything below its resource, so
// a single name must not get it.
func (r Set) treeStatement() Statement {
	var paths []string
	for _, entry := range r.Entries(Parameters, Use) {
		if path, ok := strings.CutSuffix(entry, AnyBelow); ok {
			paths = append(paths, path)
		}
	}
	return allow("ParameterTrees", Trees(paths...), "ssm:GetParametersByPath")
}

// browsingStatements returns the statements for the lists and details that people need. The last one is never empty, so
// that every team has a policy.
func (r Set) browsingStatements() []Statement {
	var lists, allKeys []string
	if r.ListsKeys {
		allKeys = []string{"*"}
	} else if r.UsesKeys() {
		lists = append(lists, "kms:ListAliases", "kms:ListKeys")
	}
	if len(r.Readable(Secrets)) > 0 {
		lists = append(lists, "secretsmanager:ListSecrets")
	}
	if len(r.Readable(Parameters)) > 0 {
		lists = append(lists, "ssm:DescribeParameters")
	}
	return []Statement{
		allow("SecretDetails", r.Readable(Secrets), "secretsmanager:GetResourcePolicy", "secretsmanager:ListSecretVersionIds"),
		allow("ParameterDetails", r.Readable(Parameters), "ssm:GetParameterHistory", "ssm:GetResourcePolicies", "ssm:ListTagsForResource"),
		allow(findKeys, allKeys, "kms:ListAliases", "kms:ListKeys"),
		allow(peopleLists, []string{"*"}, append(lists, "sts:GetCallerIdentity")...),
	}
}
