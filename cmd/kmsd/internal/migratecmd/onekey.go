package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

// useKey checks the key of --key, which all values then go under.
func (m *migration) useKey(ctx context.Context, name string) error {
	client := m.target.client
	var out struct{ KeyMetadata keyMetadata }
	if err := client.Call(ctx, "kms:DescribeKey", input{"KeyId": kmsclient.KeyID(name)}, &out); err != nil {
		return err
	}
	key := out.KeyMetadata
	if key.unusable() != "" || !strings.Contains(key.Arn, ":"+client.Region()+":") {
		return cli.Usagef("--key must be an enabled symmetric key of your own in %s\nCreate one: kmsd key create NAME", client.Region())
	}
	m.key = key.Arn
	return nil
}

// assignOneKey puts all versions under the key of --key.
func (m *migration) assignOneKey(e *entry, from *item) {
	if from.key != "" && !strings.Contains(from.key, managedAliases) {
		from.omit("the policy of key %s", from.key)
	}
	e.sourceKeys = nil
	for i, v := range from.versions {
		from.versions[i].targetKey = m.key
		if len(v.keys) == 1 {
			e.sourceKeys = append(e.sourceKeys, v.keys[0])
		} else if from.key != "" {
			e.sourceKeys = append(e.sourceKeys, from.key)
		}
	}
	e.sourceKeys = slices.Compact(e.sourceKeys)
}

// warnOfOneKey says how --key changes who can read the values.
func (m *migration) warnOfOneKey(ctx context.Context, from *awsSource, entries []*entry) {
	const remedy = "Without --key, each value keeps a key of its own."
	var hasDefault bool
	names := map[string]bool{}
	for _, e := range entries {
		for _, name := range e.sourceKeys {
			if name == "DefaultEncryptionKey" || strings.Contains(name, managedAliases) {
				hasDefault = true
			} else {
				names[name] = true
			}
		}
	}
	if hasDefault {
		fmt.Fprintln(m.std.Err, "kmsd: warning: --key replaces a default key, whose readers needed no permission for KMS and may lose access.", remedy)
	}
	if len(names) > 1 && !from.nameOneKey(ctx, names) {
		fmt.Fprintln(m.std.Err, "kmsd: warning: --key merges several keys, so whoever could use only one of them may read the others' values.", remedy)
	}
}

// nameOneKey reports whether all names are known to stand for one key. It does not retry, since a run with
// --key needs no access to the source's KMS.
func (s *store) nameOneKey(ctx context.Context, names map[string]bool) bool {
	var first string
	for name := range names {
		arn, err := s.client.KeyARN(ctx, name)
		first = cmp.Or(first, arn)
		if err != nil || arn != first {
			return false
		}
	}
	return true
}
