package migratecmd

import (
	"context"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
)

// labelCopying is on the version that was added last. A version without a label would become current.
const labelCopying = "kmsd-migration"

// extraVersionPrefix begins the ID of a version that serves the current value while the others are copied.
const extraVersionPrefix = "kmsd-migration-"

// A secretWriter writes the current value first, so that an old one is never current.
type secretWriter struct {
	*store
	entry *entry
	arn   string
	// isOwned is set if an AWS service manages the secret, which then gets no tags.
	isOwned bool
}

func (w *secretWriter) write(ctx context.Context, operation string, v version, in input) error {
	in["ClientRequestToken"], in[v.typ] = v.id, v.value
	if v.typ == secretBinary {
		in[v.typ] = []byte(v.value)
	}
	return w.call(ctx, "secretsmanager:"+operation, in, &struct{ ARN *string }{&w.arn})
}

func (w *secretWriter) create(ctx context.Context, from *item, tags []tag) (version, error) {
	in := input{"Name": w.entry.Target, "Description": from.description, "Tags": tags}
	first := currentAhead(from, from.versions)
	setSecretKey(in, first)
	return first, w.write(ctx, "CreateSecret", first, in)
}

// setSecretKey adds the key to a CreateSecret. The default key goes unnamed, as it does at the source.
func setSecretKey(in input, v version) {
	if v.targetKey != defaultSecretKey {
		in["KmsKeyId"] = v.targetKey
	}
}

// currentAhead returns the current version, to be written before the missing ones. If that would change
// their order, on which rollbacks and retention depend, it returns an extra version with the same value.
func currentAhead(from *item, missing []version) version {
	v := from.current()
	if len(missing) > 0 && !missing[0].current {
		v.id = extraVersionPrefix + kmsclient.NewToken()
	}
	return v
}

// put adds a version. If that exists, only the labels move.
func (w *secretWriter) put(ctx context.Context, v version, labels ...string) error {
	return w.write(ctx, "PutSecretValue", v, input{"SecretId": w.arn, "VersionStages": labels})
}

func (w *secretWriter) complete(ctx context.Context, from, to *item) error {
	missing, _ := missingVersions(kindSecret, from, to)
	if !to.current().sameValue(from.current()) {
		if err := w.put(ctx, currentAhead(from, missing), labelCurrent); err != nil {
			return err
		}
		w.entry.outdated = false
	}
	last := to.holder(labelCopying)
	for _, v := range missing {
		if err := w.put(ctx, v, labelCopying); err != nil {
			return err
		}
		last = v.id
	}
	if err := w.unlabel(ctx, last, labelCopying); err != nil { // first, because the number of labels is limited
		return err
	}
	if err := w.put(ctx, from.current(), from.current().labels...); err != nil { // this also moves AWSPREVIOUS
		return err
	}
	for _, v := range from.versions {
		if v.current || len(v.labels) == 0 {
			continue
		}
		if err := w.put(ctx, v, v.labels...); err != nil {
			return err
		}
	}
	return nil
}

// unlabel removes a label from a version, unless id is empty.
func (w *secretWriter) unlabel(ctx context.Context, id, label string) error {
	if id == "" {
		return nil
	}
	return w.call(ctx, "secretsmanager:UpdateSecretVersionStage", input{"SecretId": w.arn, "VersionStage": label, "RemoveFromVersionId": id}, nil)
}

func (w *secretWriter) overwrite(ctx context.Context, v version, _ *item) error {
	v.id = kmsclient.NewToken()
	return w.put(ctx, v, v.labels...)
}

func (w *secretWriter) tag(ctx context.Context, t tag) error {
	if w.isOwned {
		return nil
	}
	return w.call(ctx, "secretsmanager:TagResource", input{"SecretId": w.arn, "Tags": []tag{t}}, nil)
}

func (w *secretWriter) finish(ctx context.Context, from, to *item) error {
	if w.entry.withHistory && from.holder(labelPrevious) == "" { // moving AWSCURRENT has set it
		if err := w.unlabel(ctx, to.holder(labelPrevious), labelPrevious); err != nil {
			return err
		}
	}
	if err := w.unlabel(ctx, to.holder(labelCopying), labelCopying); err != nil {
		return err
	}
	return w.call(ctx, "secretsmanager:UntagResource", input{"SecretId": w.arn, "TagKeys": []string{unfinished.Key}}, nil)
}
