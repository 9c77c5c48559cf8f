package valuecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
)

const (
	// labelDraft keeps a new version from becoming current at once. All writers share it, so that
	// interrupted commands cannot use up a secret's labels.
	labelDraft = "KMSD_DRAFT"

	editAttempts = 6
	// editPause is the least time that the winner of a race gets to finish.
	editPause = time.Second
)

var errLostRace = errors.New("somebody else changed the secret at the same moment")

// A fieldWriter stores an edit with a compare-and-swap: it adds a version that is not current, and then
// moves AWSCURRENT from the version that it has read. Unlike a whole put, that postpones no rotation.
type fieldWriter struct {
	std    *cli.Streams
	client *kmsclient.Client
	name   string
	key    *string
	edit   fieldEdit
	// seen is the version on which the edit is based. If it is nil, that is the first one that write reads.
	seen *stored
	// triedID is the shared version ID of the previous attempt.
	triedID string
}

// write returns the versions before and after the edit. After a lost race it tries again, unless the
// other writer has changed the same field. With errLostRace, it returns the last version that it has read.
func (w *fieldWriter) write(ctx context.Context) (base, version stored, err error) {
	var latest stored
	for attempt := range editAttempts {
		if attempt > 0 {
			select {
			case <-ctx.Done():
			case <-time.After(editPause + rand.N(time.Duration(attempt)*editPause)):
			}
		}
		base, secret, err := w.read(ctx)
		if err != nil {
			return stored{}, stored{}, err
		}
		latest = base
		w.seen = cmp.Or(w.seen, &base)
		if len(w.edit.conflicts(*w.seen, base)) > 0 {
			break
		}
		version, err := w.store(ctx, base, secret)
		if !errors.Is(err, errLostRace) {
			return base, version, err
		}
	}
	return latest, stored{}, refusedf("%w, so your change was not stored. Check their change, and repeat the command.\nSee: %s", errLostRace, secretCommand("diff", w.name))
}

// read returns the current version, if there is one, and the secret, which is nil if it must be created.
func (w *fieldWriter) read(ctx context.Context) (stored, *secretMetadata, error) {
	secret, err := describeSecret(ctx, w.client, w.name)
	mayCreate := len(w.edit.remove) == 0 && !strings.HasPrefix(w.name, "arn:")
	switch {
	case kmsclient.Code(err) == secretNotFound && mayCreate:
		return stored{}, nil, nil
	case err != nil:
		return stored{}, nil, err
	case secret.unfinished() != "": // its version has a copy of the old field
		return stored{}, nil, unfinishedError(w.name)
	case w.key != nil && kmsclient.KeyID(*w.key) != cmp.Or(secret.Key, "alias/aws/secretsmanager"):
		return stored{}, nil, cli.Usagef("a change of a field keeps the secret's key: leave out --key, or put the whole value")
	case secret.holder(labelCurrent) == "":
		return stored{Name: secret.Name, ARN: secret.ARN}, secret, nil
	}
	base, err := getSecret(ctx, w.client, secret.ARN, nil)
	return base, secret, err
}

func (w *fieldWriter) store(ctx context.Context, base stored, secret *secretMetadata) (stored, error) {
	if err := w.edit.checkRemovals(*w.seen); err != nil {
		return stored{}, err
	}
	value, err := w.edit.apply(base)
	switch {
	case err != nil:
		return stored{}, err
	case secret == nil:
		return w.create(ctx, value)
	case bytes.Equal(value, base.data):
		warnOfFailedReplicas(w.std, secret)
		return base, nil
	}
	// If a finished rotation's version kept AWSPENDING, the next rotation would make it current again.
	if finished := secret.holder(labelPending); finished != "" {
		err := moveLabel(ctx, w.client, secret.ARN, labelPending, finished, "")
		if err != nil && !labelHasMoved(err) {
			return stored{}, err
		}
	}
	version, err := w.swap(ctx, base, w.draftID(base, secret), value)
	if err != nil {
		return stored{}, err
	}
	warnOfRotatedField(w.std, secret, w.name, w.edit.remove)
	if err := w.confirm(ctx, version); err != nil {
		return stored{}, unknownf("the change was stored as version %s, but may not last: %w\nCheck the field, and repeat the command if necessary",
			version.Version, err)
	}
	return version, nil
}

func (w *fieldWriter) create(ctx context.Context, value []byte) (stored, error) {
	in := input{"Name": w.name, "SecretString": string(value), "ClientRequestToken": kmsclient.NewToken()}
	if w.key != nil {
		in["KmsKeyId"] = kmsclient.KeyID(*w.key)
	}
	out := secretResponse{SecretString: string(value)}
	err := w.client.Call(ctx, "secretsmanager:CreateSecret", in, &out)
	if kmsclient.Code(err) == "ResourceExistsException" {
		return stored{}, errLostRace
	}
	if err == nil {
		fmt.Fprintln(w.std.Err, "The secret did not exist, so it was created.")
	}
	return out.stored(), err
}

// draftID returns the new version's ID. All writers that have read the same state choose the same one,
// so the server refuses all but the first, and a race does not use up the secret's versions. If the
// state has not changed since the previous attempt, that first writer was interrupted, and the ID is random.
func (w *fieldWriter) draftID(base stored, secret *secretMetadata) string {
	previous := secret.holder(labelPrevious)
	if secret.holder(labelCurrent) != base.Version { // it was replaced between the two reads
		previous = secret.holder(labelCurrent)
	}
	id := editID(previous, base.Version, secret.ARN+" "+secret.Key)
	if id == w.triedID {
		return editID(previous, base.Version, kmsclient.NewToken())
	}
	w.triedID = id
	return id
}

// swap makes a value current if base still is.
func (w *fieldWriter) swap(ctx context.Context, base stored, id string, value []byte) (stored, error) {
	draft := stored{Name: base.Name, ARN: base.ARN, Version: id, data: value}
	in := input{"SecretId": draft.ARN, "ClientRequestToken": draft.Version, "VersionStages": []string{labelDraft}}
	if base.binary {
		in["SecretBinary"] = value
	} else {
		in["SecretString"] = string(value)
	}
	err := w.client.Call(ctx, "secretsmanager:PutSecretValue", in, nil)
	if kmsclient.Code(err) == "ResourceExistsException" {
		return stored{}, errLostRace
	}
	if err != nil {
		return stored{}, err
	}
	err = moveLabel(ctx, w.client, draft.ARN, labelCurrent, base.Version, draft.Version)
	_ = moveLabel(ctx, w.client, draft.ARN, labelDraft, draft.Version, "") // otherwise the next edit takes the label
	switch {
	case labelHasMoved(err):
		return stored{}, errLostRace
	case err != nil:
		return stored{}, fmt.Errorf("the change was stored as version %s, but making that current failed: %w", draft.Version, err)
	}
	return draft, nil
}

// confirm detects a rotation that has copied the old value before the swap. Rotation functions move
// AWSCURRENT from whichever version has it, so the swap does not stop them. Such a rotation is now
// either still pending, or has already undone the edit.
func (w *fieldWriter) confirm(ctx context.Context, written stored) error {
	secret, err := describeSecret(ctx, w.client, written.ARN)
	if err != nil {
		return err
	}
	warnOfFailedReplicas(w.std, secret)
	if secret.unfinished() != "" {
		return errors.New("a rotation began at the same moment, and may bring the old value back when it ends")
	}
	if secret.holder(labelCurrent) == written.Version {
		return nil
	}
	current, err := getSecret(ctx, w.client, written.ARN, nil)
	if err == nil && len(w.edit.touched(written, current)) > 0 {
		return errors.New("somebody else has already replaced it")
	}
	return err
}
