package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

// These tags let a repeated command clean up after one that was interrupted while it issued an access key.
//
// Printing a key and recording that fact cannot be one step. So issueKey creates the key, deactivates it,
// records it, prints it, and only then activates it. After an interruption, an unrecorded key was never
// printed and an inactive one does not work: both can be deleted. A recorded, active key was printed.
//
// An env file must not lose a working key for an inactive one, so its key stays active and is recorded last.
// After an interruption, the repeated command replaces an unrecorded key that has not been used.
const (
	// issuingTag is not empty while an unrecorded key may exist. It names the key that existed before, or is "none".
	issuingTag = ownership.IssuingTag
	// newKeyTag names the latest key, and oldKeyTag the one that it replaces.
	newKeyTag = ownership.NewKeyTag
	oldKeyTag = ownership.OldKeyTag
)

const cleanupTimeout = 5 * time.Second

type accessKey struct {
	ID       string    `json:"id" xml:"AccessKeyId"`
	Status   string    `json:"status"`
	Created  time.Time `json:"created" xml:"CreateDate"`
	LastUsed time.Time `json:"lastUsed,omitzero" xml:"AccessKeyLastUsed>LastUsedDate"`
	// Old is set on the key that rotate --finish deletes.
	Old bool `json:"old"`
	// Abandoned is set on a key that an interrupted command left.
	Abandoned bool `json:"abandoned"`
}

func (k accessKey) active() bool { return k.Status == "Active" }

func (k accessKey) String() string {
	use := "no use recorded"
	if !k.LastUsed.IsZero() {
		use = "last used " + k.LastUsed.Format(time.RFC3339)
	}
	return fmt.Sprintf("%s (%s, %s)", k.ID, strings.ToLower(k.Status), use)
}

// listKeys returns the user's access keys with their IDs, states and creation dates.
func (a *identity) listKeys(ctx context.Context) ([]accessKey, error) {
	var out struct {
		Keys []accessKey `xml:"AccessKeyMetadata>member"`
	}
	err := a.callWithName(ctx, "iam:ListAccessKeys", input{}, &out)
	return out.Keys, err
}

// accessKeys returns the user's access keys with their last use, and marks the old and the abandoned ones. A role has
// none.
func (a *identity) accessKeys(ctx context.Context) ([]accessKey, error) {
	if a.kind != user {
		return nil, nil
	}
	keys, err := a.listKeys(ctx)
	if err != nil {
		return nil, err
	}
	// The tags must not be older than the list, or a key that another command has just printed would seem unrecorded.
	if err := a.reload(ctx); err != nil {
		return nil, err
	}
	for i := range keys {
		k := &keys[i]
		if err := a.session.Call(ctx, "iam:GetAccessKeyLastUsed", input{"AccessKeyId": k.ID}, k); err != nil {
			return nil, err
		}
		switch before := a.tag(issuingTag); k.ID {
		case a.tag(newKeyTag):
			k.Abandoned = !k.active() && (k.LastUsed.IsZero() || len(keys) > 1)
		case a.tag(oldKeyTag):
			k.Old = len(keys) > 1
		default:
			k.Abandoned = before != "" && k.ID != before && k.LastUsed.IsZero()
		}
	}
	return keys, nil
}

// settledKeys returns the user's access keys for a cleanup. Without the lock, another command may still be issuing a
// key that seems abandoned, so it waits for that command's time limit and looks again.
func (a *identity) settledKeys(ctx context.Context) ([]accessKey, error) {
	before, err := a.accessKeys(ctx)
	if !a.lockRefused || !slices.ContainsFunc(before, func(k accessKey) bool { return k.Abandoned }) {
		return before, err
	}
	a.session.note("Waiting a minute, because another command may be creating an access key for %s.", a.name())
	if !sleep.For(ctx, lockExpiry) {
		return nil, ctx.Err()
	}
	keys, err := a.accessKeys(ctx)
	for i, k := range keys {
		wasAbandoned := slices.ContainsFunc(before, func(b accessKey) bool { return b.ID == k.ID && b.Abandoned })
		keys[i].Abandoned = k.Abandoned && wasAbandoned
	}
	return keys, err
}

// deleteAbandonedKeys deletes the access keys that an interrupted command left, and returns the others.
func (a *identity) deleteAbandonedKeys(ctx context.Context) (kept []accessKey, err error) {
	keys, err := a.settledKeys(ctx)
	for _, k := range keys {
		if !k.Abandoned {
			kept = append(kept, k)
			continue
		}
		a.session.note("Deleting the access key %s, which nobody can be using.", k.ID)
		if err := a.deleteKey(ctx, k.ID); err != nil {
			return nil, err
		}
	}
	return kept, err
}

func (a *identity) deleteKey(ctx context.Context, id string) error {
	return a.callWithName(ctx, "iam:DeleteAccessKey", input{"AccessKeyId": id}, nil)
}

var errKeysReturn = errors.New("another command keeps creating access keys")

// endAllKeys deletes all of the user's access keys, also those that appear meanwhile. It deletes a leaked one last, so
// that its ID still leads to the user after an interruption.
func (a *identity) endAllKeys(ctx context.Context, leaked string) error {
	if a.kind != user {
		return nil
	}
	for range deleteAttempts + 1 {
		keys, err := a.listKeys(ctx)
		if err != nil || len(keys) == 0 {
			return err
		}
		if keys[0].ID == leaked {
			slices.Reverse(keys)
		}
		for _, k := range keys {
			if err := a.deleteKey(ctx, k.ID); err != nil && !missing(err) {
				return err
			}
			a.deletedKeys = append(a.deletedKeys, k.ID)
		}
	}
	return fmt.Errorf("%w for %s", errKeysReturn, a.name())
}

// formerKeys returns the IDs of the user's latest access keys, including deleted ones.
func (a *identity) formerKeys() []string {
	return append([]string{a.tag(newKeyTag), a.tag(oldKeyTag)}, a.deletedKeys...)
}

func (a *identity) setKeyStatus(ctx context.Context, id, status string) error {
	return a.callWithName(ctx, "iam:UpdateAccessKey", input{"AccessKeyId": id, "Status": status}, nil)
}

// issueKey creates and delivers an access key. old is the user's only other key, if any.
func (a *identity) issueKey(ctx context.Context, old string, o output) error {
	id, err := a.createAndDeliverKey(ctx, old, o)
	if err != nil {
		return err
	}
	return a.verifyUnlocked(ctx, "the printed access key", func() (bool, error) { return a.hasActiveKey(ctx, id) })
}

func (a *identity) hasActiveKey(ctx context.Context, id string) (bool, error) {
	keys, err := a.listKeys(ctx)
	return slices.ContainsFunc(keys, func(k accessKey) bool { return k.ID == id && k.active() }), err
}

func (a *identity) createAndDeliverKey(ctx context.Context, old string, o output) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout) // also without the lock: see settledKeys
	defer cancel()
	if err := a.callWithName(ctx, "iam:TagUser", input{"Tags": []input{tag(issuingTag, cmp.Or(old, "none"))}}, nil); err != nil {
		return "", err
	}
	var key struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret string `xml:"AccessKey>SecretAccessKey"`
	}
	if err := a.callWithName(ctx, "iam:CreateAccessKey", input{}, &key); err != nil {
		return "", err
	}
	credential := map[string]string{accessKeyID: key.ID, secretAccessKey: key.Secret}
	if o.file == nil {
		return key.ID, a.printKey(ctx, key.ID, old, func() error { return o.deliver(a, credential) })
	}
	o.file.oldKeys = append(o.file.oldKeys, old) // it is in no tag if it was created by other means
	if err := o.deliver(a, credential); err != nil {
		return "", err // the key stays, because the file may be in place even so
	}
	return key.ID, a.recordKey(ctx, key.ID, old)
}

func (a *identity) recordKey(ctx context.Context, id, old string) error {
	return a.callWithName(ctx, "iam:TagUser", input{"Tags": []input{tag(issuingTag, ""), tag(newKeyTag, id), tag(oldKeyTag, old)}}, nil)
}

// printKey records and prints a new access key. The key is inactive until then, so that an interruption leaves no
// working key that nobody has.
func (a *identity) printKey(ctx context.Context, id, old string, deliver func() error) error {
	err := a.setKeyStatus(ctx, id, "Inactive")
	if err == nil {
		err = a.recordKey(ctx, id, old)
	}
	if err == nil {
		err = deliver()
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = a.deleteKey(ctx, id) // otherwise the next run deletes it
		return err
	}
	if err := a.setKeyStatus(ctx, id, "Active"); err != nil {
		return fmt.Errorf("the printed access key may not be active: %w", err)
	}
	return nil
}
