package migratecmd

import (
	"context"
	"fmt"
	"maps"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// A parameterWriter writes the oldest version first, because the last one written is the current one.
type parameterWriter struct {
	*store
	entry   *entry
	written struct{ Version int }
}

func (w *parameterWriter) put(ctx context.Context, v version, in input) error {
	request := input{"Name": w.entry.Target, "Value": v.value, "Type": v.typ, "Tier": "Intelligent-Tiering"}
	maps.Copy(request, v.settings)
	maps.Copy(request, in)
	if v.typ == secureString {
		request["KeyId"] = v.targetKey
	}
	err := w.call(ctx, "ssm:PutParameter", request, &w.written)
	if err == nil {
		w.entry.outdated = !v.current
	}
	return err
}

func (w *parameterWriter) create(ctx context.Context, from *item, tags []tag) (version, error) {
	return from.versions[0], w.put(ctx, from.versions[0], input{"Tags": tags})
}

func (w *parameterWriter) complete(ctx context.Context, from, to *item) error {
	for _, v := range from.versions[len(to.versions):] {
		if err := w.put(ctx, v, input{"Overwrite": true}); err != nil {
			return w.skipToCurrent(ctx, from, fmt.Errorf("version %s: %w", v.id, err))
		}
	}
	for i, v := range from.versions {
		if err := w.label(ctx, i+1, v); err != nil {
			return err
		}
	}
	return nil
}

// skipToCurrent adds the current value if a resumed copy has a version that the target refuses, which would
// otherwise stop every run. It returns the error to report.
func (w *parameterWriter) skipToCurrent(ctx context.Context, from *item, cause error) error {
	if w.entry.Status != statusResume || kmsclient.OutcomeOf(cause) != kmsclient.Refused || affectsAll(cause) {
		return cause
	}
	in := input{"Overwrite": true}
	added := "the current value was added"
	err := w.put(ctx, from.current(), in)
	if kmsclient.Code(err) == "InvalidAllowedPatternException" {
		in["AllowedPattern"] = ""
		added += " without its allowed pattern"
		err = w.put(ctx, from.current(), in)
	}
	if err == nil {
		err = w.label(ctx, w.written.Version, from.current())
	}
	if err != nil {
		return fmt.Errorf("adding the current value: %w", err)
	}
	return fmt.Errorf("%s, but the history stops at %w", added, cause)
}

func (w *parameterWriter) label(ctx context.Context, number int, v version) error {
	if len(v.labels) == 0 {
		return nil
	}
	return w.call(ctx, "ssm:LabelParameterVersion", input{"Name": w.entry.Target, "ParameterVersion": number, "Labels": v.labels}, nil)
}

// overwrite keeps the target's description and pattern, unless they are those of an old version of the source.
func (w *parameterWriter) overwrite(ctx context.Context, v version, to *item) error {
	if !to.isUnfinished() {
		v.settings = input{"DataType": v.settings["DataType"]}
	}
	if err := w.put(ctx, v, input{"Overwrite": true}); err != nil {
		return err
	}
	return w.label(ctx, w.written.Version, v)
}

func (w *parameterWriter) tag(ctx context.Context, t tag) error {
	return w.call(ctx, "ssm:AddTagsToResource", input{"ResourceType": "Parameter", "ResourceId": w.entry.Target, "Tags": []tag{t}}, nil)
}

func (w *parameterWriter) finish(ctx context.Context, _, _ *item) error {
	return w.call(ctx, "ssm:RemoveTagsFromResource", input{"ResourceType": "Parameter", "ResourceId": w.entry.Target, "TagKeys": []string{unfinished.Key}}, nil)
}
