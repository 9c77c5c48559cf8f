package migratecmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

const (
	managedAliases      = "alias/aws/"
	defaultSecretKey    = managedAliases + "secretsmanager"
	defaultParameterKey = managedAliases + "ssm"
)

type alias struct {
	AliasName, AliasArn, TargetKeyId string
	LastUpdatedDate                  kmsclient.Time
}

// keyNames resolves the names of one side's keys. It avoids DescribeKey, which can create an AWS managed key.
type keyNames struct {
	keyOf     map[string]string   // by any name of a key: its ARN, or the alias of an AWS managed key
	aliasesOf map[string][]string // by the key's ARN, sorted
}

func (s *store) listAliases(ctx context.Context, in input) ([]alias, error) {
	in["Limit"] = 100
	return transfer.ListAll[alias](ctx, s.call, "kms:ListAliases", in)
}

func (s *store) readKeyNames(ctx context.Context, keys transfer.Keys) (keyNames, error) {
	n := keyNames{aliasesOf: map[string][]string{}, keyOf: map[string]string{
		"DefaultEncryptionKey": defaultSecretKey, defaultSecretKey: defaultSecretKey, defaultParameterKey: defaultParameterKey,
	}}
	for arn := range keys {
		n.keyOf[keyID(arn)] = arn
	}
	aliases, err := s.listAliases(ctx, input{})
	slices.SortFunc(aliases, func(a, b alias) int { return cmp.Compare(a.AliasName, b.AliasName) })
	for _, a := range aliases {
		key := n.keyOf[a.TargetKeyId]
		if key == "" {
			continue
		}
		n.aliasesOf[key] = append(n.aliasesOf[key], a.AliasName)
		if isManaged(a.AliasName) {
			n.keyOf[key] = a.AliasName
			n.keyOf[a.TargetKeyId] = a.AliasName
			key = a.AliasName
		}
		n.keyOf[a.AliasName] = key
		n.keyOf[a.AliasArn] = key
	}
	return n, err
}

// resolve returns a key's ARN, the alias of an AWS managed key, or "" if the name is unknown.
func (n keyNames) resolve(name string) string {
	if strings.Contains(name, ":key/") {
		return cmp.Or(n.keyOf[name], name)
	}
	return n.keyOf[name]
}

func isManaged(key string) bool { return strings.HasPrefix(key, managedAliases) }

func keyID(keyARN string) string { return keyARN[strings.LastIndex(keyARN, "/")+1:] }

// accountOf returns the account in an ARN, or "".
func accountOf(arn string) string {
	if fields := strings.Split(arn, ":"); len(fields) > 5 {
		return fields[4]
	}
	return ""
}

// partitionOf returns the partition in an ARN, such as aws or aws-us-gov.
func partitionOf(arn string) string {
	partition, _, _ := strings.Cut(strings.TrimPrefix(arn, "arn:"), ":")
	return partition
}

// anyARN returns an ARN with one side's account and partition. It asks STS only if the side has no keys, because
// at AWS it may have no endpoint for that.
func (s *store) anyARN(ctx context.Context, keys transfer.Keys) (string, error) {
	for arn := range keys {
		return arn, nil
	}
	caller, err := s.client.Caller(ctx)
	return caller.Arn, err
}
