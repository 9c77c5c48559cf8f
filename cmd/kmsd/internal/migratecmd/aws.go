package migratecmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

const onlyKeys = "keys"

// awsSource is the part of a store that the user has selected.
type awsSource struct {
	*store
	prefix, only string
	exact        bool // prefix is a whole name
}

// A listedValue is a secret or a parameter, as its service's list shows it.
type listedValue struct {
	Name, ARN, KmsKeyId, KeyId string
	Version                    int
	DeletedDate                kmsclient.Time
	Tags                       []tag // of a secret
}

func (s *awsSource) selects(name string) bool {
	if s.exact {
		return name == s.prefix
	}
	return strings.HasPrefix(strings.TrimPrefix(name, "/"), strings.TrimPrefix(s.prefix, "/"))
}

// selectsAlias also selects alias/shop by the prefix shop/.
func (s *awsSource) selectsAlias(alias string) bool {
	name := alias
	if !strings.HasPrefix(s.prefix, "alias/") {
		name = strings.TrimPrefix(alias, "alias/")
	}
	return s.selects(name) || s.selects(name+"/")
}

func (s *awsSource) argumentsFor(e *entry) string {
	return safetext.NewCommand("--only "+e.Kind+"s --exact", e.Source).String()
}

// needsList reports whether values of a kind are copied, or decide which keys are.
func (s *awsSource) needsList(kind string) bool {
	if s.only == onlyKeys {
		return s.prefix != ""
	}
	return s.only == "" || s.only == kind+"s"
}

func (s *awsSource) list(ctx context.Context) (entries []*entry, err error) {
	for _, list := range []struct {
		kind, action string
		in           input
	}{
		{kindSecret, "secretsmanager:ListSecrets", input{"MaxResults": 100, "IncludePlannedDeletion": true}},
		{kindParameter, "ssm:DescribeParameters", input{"MaxResults": 50}},
	} {
		if !s.needsList(list.kind) {
			continue
		}
		all, err := transfer.ListAll[listedValue](ctx, s.call, list.action, list.in)
		if err != nil {
			return nil, err
		}
		for _, found := range all {
			if s.selects(found.Name) {
				entries = append(entries, &entry{Kind: list.kind, Source: found.Name, SourceARN: found.ARN, listed: found})
			}
		}
	}
	return entries, nil
}

func (s *awsSource) locator(ctx context.Context, listed []*entry) (func(kind, name string) string, error) {
	known := transfer.Keys{}
	if len(listed) > 0 && listed[0].SourceARN != "" {
		known[listed[0].SourceARN] = transfer.Key{}
	}
	sample, err := s.anyARN(ctx, known)
	arn, _ := awstypes.ParseARN(sample)
	arn.Region = s.client.Region()
	return func(kind, name string) string {
		if !s.selects(name) {
			return ""
		}
		arn.Service, arn.Resource = "secretsmanager", "secret:"+name+"-" // six random characters follow
		if kind == kindParameter {
			arn.Service, arn.Resource = "ssm", "parameter/"+strings.TrimPrefix(name, "/")
		}
		return s.locationOf(arn.String())
	}, err
}

func (s *awsSource) read(ctx context.Context, e *entry) (*item, error) {
	if e.Kind == kindSecret {
		return s.getSecret(ctx, e.SourceARN)
	}
	return s.getParameter(ctx, e.Source)
}

// keysOf returns the names of a value's keys, and decrypts nothing. A name can be empty.
func (s *awsSource) keysOf(ctx context.Context, e *entry) (names []string, err error) {
	switch {
	case !e.listed.DeletedDate.IsZero():
		return nil, nil
	case e.listed.Version <= 1 || s.currentOnly:
		return []string{cmp.Or(e.listed.KmsKeyId, e.listed.KeyId)}, nil
	}
	history, err := s.listHistory(ctx, e.Source, false)
	for _, p := range history {
		names = append(names, p.KeyId)
	}
	return slices.Compact(names), err
}
