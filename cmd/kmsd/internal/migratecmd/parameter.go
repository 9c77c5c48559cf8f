package migratecmd

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/kmsd/kmsd/internal/client/kmsclient"
)

const tierAdvanced = "Advanced"

type parameterVersion struct {
	Type, KeyId, Description, AllowedPattern, Tier, DataType string
	Version                                                  int
	Labels                                                   []string
	Policies                                                 []struct{}
}

func (s *store) getParameter(ctx context.Context, name string) (*item, error) {
	history, err := listAll[parameterVersion](ctx, s, "ssm:GetParameterHistory", input{"Name": name, "MaxResults": 50})
	if kmsclient.Code(err) == "ParameterNotFound" {
		return nil, nil
	} else if err != nil || len(history) == 0 {
		return nil, err
	}
	slices.SortFunc(history, func(a, b parameterVersion) int { return a.Version - b.Version })
	var out struct{ TagList []tag }
	if err := s.call(ctx, "ssm:ListTagsForResource", input{"ResourceType": "Parameter", "ResourceId": name}, &out); err != nil {
		return nil, err
	}
	last := history[len(history)-1]
	it := &item{key: last.KeyId, tags: out.TagList}
	for _, p := range history {
		if err := s.getParameterVersion(ctx, it, name, p, p.Version == last.Version); err != nil {
			return nil, err
		}
	}
	if len(last.Policies) > 0 {
		it.omit("parameter policies")
	}
	if last.Tier == tierAdvanced {
		err = s.checkPolicy(ctx, it, "ssm:GetResourcePolicies", input{"ResourceArn": it.arn})
	}
	return it, err
}

// getParameterVersion decrypts one version, because an old version's deleted key would fail the whole history.
func (s *store) getParameterVersion(ctx context.Context, it *item, name string, p parameterVersion, current bool) error {
	v := version{id: strconv.Itoa(p.Version), labels: p.Labels, typ: p.Type, current: current}
	var out struct{ Parameter struct{ ARN, Value string } }
	err := s.call(ctx, "ssm:GetParameter", input{"Name": name + ":" + v.id, "WithDecryption": true}, &out)
	if !current && isUnreadable(err) {
		it.omit("version %s (%s)", v.id, kmsclient.Code(err))
		return nil
	}
	if _, unsupported := regexp.Compile(p.AllowedPattern); unsupported != nil {
		it.omit("the allowed pattern of version %s (not RE2)", v.id)
		p.AllowedPattern = ""
	}
	v.value, v.settings = out.Parameter.Value, input{"Description": p.Description, "AllowedPattern": p.AllowedPattern, "DataType": cmp.Or(p.DataType, "text")}
	if p.Tier == tierAdvanced {
		v.settings["Tier"] = p.Tier
	}
	it.arn, it.versions = out.Parameter.ARN, append(it.versions, v)
	return err
}

// A parameterWriter writes to one parameter of the target.
type parameterWriter struct {
	*store
	name, key string
	written   struct{ Version int }
}

func (w *parameterWriter) put(ctx context.Context, v version, in input) error {
	maps.Copy(in, input{"Name": w.name, "Value": v.value, "Type": v.typ, "Tier": "Intelligent-Tiering"})
	maps.Copy(in, v.settings)
	if v.typ == secureString {
		in["KeyId"] = w.key
	}
	return w.call(ctx, "ssm:PutParameter", in, &w.written)
}

func (w *parameterWriter) create(ctx context.Context, from *item, tags []tag) error {
	return w.put(ctx, from.versions[0], input{"Tags": tags})
}

func (w *parameterWriter) add(ctx context.Context, v version) error {
	return w.put(ctx, v, input{"Overwrite": true})
}

func (w *parameterWriter) label(ctx context.Context, index int, v version) error {
	return w.call(ctx, "ssm:LabelParameterVersion", input{"Name": w.name, "ParameterVersion": index + 1, "Labels": v.labels}, nil)
}

// overwrite keeps the target's description and pattern.
func (w *parameterWriter) overwrite(ctx context.Context, v version) error {
	v.settings = input{"DataType": v.settings["DataType"]}
	if err := w.add(ctx, v); err != nil || len(v.labels) == 0 {
		return err
	}
	return w.label(ctx, w.written.Version-1, v)
}

func (w *parameterWriter) finish(ctx context.Context, _, _ *item) error {
	return w.call(ctx, "ssm:RemoveTagsFromResource", input{"ResourceType": "Parameter", "ResourceId": w.name, "TagKeys": []string{unfinished.Key}}, nil)
}
