package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/transfer"
)

const tierAdvanced = "Advanced"

type parameterVersion struct {
	Type, KeyId, Description, AllowedPattern, Tier, DataType string
	Version                                                  int
	LastModifiedDate                                         kmsclient.Time
	Labels                                                   []string
	Policies                                                 []struct{}
	Value                                                    string // empty if it was not decrypted
}

func (s *store) getParameter(ctx context.Context, name string) (*item, error) {
	history, err := s.getParameterHistory(ctx, name)
	if kmsclient.Code(err) == "ParameterNotFound" {
		return nil, nil
	} else if err != nil || len(history) == 0 {
		return nil, err
	}
	slices.SortFunc(history, func(a, b parameterVersion) int { return a.Version - b.Version })
	tags, err := s.parameterTags(ctx, name)
	if err != nil {
		return nil, err
	}
	last := history[len(history)-1]
	it := &item{key: last.KeyId, tags: tags}
	for _, p := range history {
		if s.currentOnly && p.Version != last.Version {
			it.omitLabels(p.Labels)
			continue
		}
		if err := s.getParameterVersion(ctx, it, name, p, p.Version == last.Version); err != nil {
			return nil, err
		}
	}
	it.location = s.locationOf(it.arn)
	it.revision = fmt.Sprintf("%d@%d", last.Version, last.LastModifiedDate.UnixMilli()) // a recreated parameter reuses numbers
	if len(last.Policies) > 0 {
		it.omit("parameter policies")
	}
	if last.Tier == tierAdvanced {
		err = s.readPolicies(ctx, it, "ssm:GetResourcePolicies", input{"ResourceArn": it.arn})
	}
	return it, err
}

func (s *store) parameterTags(ctx context.Context, name string) ([]tag, error) {
	var out struct{ TagList []tag }
	err := s.call(ctx, "ssm:ListTagsForResource", input{"ResourceType": "Parameter", "ResourceId": name}, &out)
	return out.TagList, err
}

func (s *store) listHistory(ctx context.Context, name string, decrypt bool) ([]parameterVersion, error) {
	return transfer.ListAll[parameterVersion](ctx, s.call, "ssm:GetParameterHistory", input{"Name": name, "MaxResults": 50, "WithDecryption": decrypt})
}

// getParameterHistory decrypts the versions if it can. One unusable key fails that for all of them.
func (s *store) getParameterHistory(ctx context.Context, name string) ([]parameterVersion, error) {
	if !s.currentOnly {
		if history, err := s.listHistory(ctx, name, true); !isUnreadable(err) {
			return history, err
		}
	}
	history, err := s.listHistory(ctx, name, false)
	for i := range history {
		if history[i].Type == secureString {
			history[i].Value = ""
		}
	}
	return history, err
}

// getParameterVersion adds a version to the item. It asks for what the history lacks: a value, or the ARN.
func (s *store) getParameterVersion(ctx context.Context, it *item, name string, p parameterVersion, current bool) error {
	v := version{id: strconv.Itoa(p.Version), labels: p.Labels, typ: p.Type, current: current, saved: p.LastModifiedDate.Time}
	if v.isEncrypted() {
		v.keys = []string{cmp.Or(p.KeyId, defaultParameterKey)}
	}
	if current || p.Value == "" {
		var out struct{ Parameter struct{ ARN, Value string } }
		err := s.call(ctx, "ssm:GetParameter", input{"Name": name + ":" + v.id, "WithDecryption": true}, &out)
		if !current && isUnreadable(err) {
			it.omit("version %s (%s)", v.id, kmsclient.Code(err))
			return nil
		} else if err != nil {
			return err
		}
		it.arn = out.Parameter.ARN
		p.Value = out.Parameter.Value
	}
	if _, unsupported := regexp.Compile(p.AllowedPattern); unsupported != nil {
		it.omit("the allowed pattern of version %s (not RE2)", v.id)
		p.AllowedPattern = ""
	}
	v.value, v.settings = p.Value, input{"Description": p.Description, "AllowedPattern": p.AllowedPattern, "DataType": cmp.Or(p.DataType, "text")}
	if p.Tier == tierAdvanced {
		v.settings["Tier"] = p.Tier
	}
	it.versions = append(it.versions, v)
	return nil
}
