package valuemove

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// pageBytes limits the estimated size of the command with its preconditions and audit record. The
	// rest of fsm.MaxBody is left for the last change and for the caller's own record.
	pageBytes = 160 << 10
	// entryBytes is the estimate for a record, precondition or audited KMS call, besides its names.
	entryBytes = 512
	// pageVisits limits the values that a page examines.
	pageVisits = 20_000
	// pageTime ends a page early if its keys are slow, as those of custom key stores can be.
	pageTime = 500 * time.Millisecond
)

// retryable are the errors of KMS that say nothing about the value.
var retryable = []string{awstypes.CodeThrottling, awstypes.CodeInternal, awstypes.CodeServiceUnavailable, awstypes.CodeKeyUnavailable, awstypes.CodeDependencyTimeout}

// A Page collects the changes of one call.
type Page struct {
	*service.Request
	Command fsm.MoveValues
	// From and To are the ARNs of the keys, which may be equal. ToID is To as the caller named it.
	From, To, ToID string
	// Target is the key To. It is nil for a missing key of another account.
	Target *fsm.Key

	position, previous string // of the last two values that were visited
	visits, bytes      int
	deadline           time.Time
	late               bool
	resolved           map[string]string
	left               []admin.LeftValue
	err                error // ends the page before the value that caused it
}

// partSize is the length of what follows a resource's name in a position: a zero byte and a number.
const partSize = 1 + 8

// Start returns the name of the resource at which the previous page ended, or "" for the first page.
func (p *Page) Start() string { return p.position[:max(0, len(p.position)-partSize)] }

// Full reports whether the walk must stop.
func (p *Page) Full() bool {
	return p.err != nil || p.late || p.visits >= pageVisits || p.bytes >= pageBytes
}

// Visit reports whether a part of a resource, such as a version, belongs to this page. Names and parts
// must ascend.
func (p *Page) Visit(name string, part uint64) bool {
	position := string(binary.BigEndian.AppendUint64([]byte(name+"\x00"), part))
	if p.Full() || position <= p.position {
		return false
	}
	p.previous, p.position = p.position, position
	p.visits++
	return true
}

// Resolve returns the ARN of the key that an identifier names, or "".
func (p *Page) Resolve(keyID string) string {
	arn, ok := p.resolved[keyID]
	if !ok {
		arn = p.KMS(p.Command.Account, p.Region).KeyARN(keyID)
		p.resolved[keyID] = arn
		p.bytes += entryBytes + len(keyID)
	}
	return arn
}

// Retires reports whether a resource that names this key for its future values needs another.
func (p *Page) Retires(keyID string) bool { return p.From != p.To && p.Resolve(keyID) == p.From }

// Stale reports whether a ciphertext of KMS must move.
func (p *Page) Stale(key fsm.WrappedKey) bool {
	if key.KeyARN != p.From || p.From != p.To {
		return key.KeyARN == p.From
	}
	blob, err := crypto.ParseBlob(key.Blob)
	return err != nil || p.Target == nil || !strings.HasPrefix(p.Target.CurrentMaterial, blob.MaterialID)
}

// Try runs move, which adds the change of the value just visited to the command and returns the length
// of its ciphertexts. If move is refused, the response lists the resource.
func (p *Page) Try(arn string, move func() (size int, err error)) {
	before := len(p.Record.Subcalls)
	size, err := move()
	p.bytes += size + entryBytes + 3*len(arn) + len(p.ToID)
	for _, call := range p.Record.Subcalls[before:] {
		p.bytes += entryBytes + len(arn) + len(p.ToID)
		if call.Err != nil {
			p.bytes += len(call.Err.Message)
		}
	}
	p.late = time.Now().After(p.deadline)
	switch refused, ok := errors.AsType[*awstypes.Error](err); {
	case err == nil:
	case !ok || slices.Contains(retryable, refused.Code):
		p.err, p.position = err, p.previous
	case len(p.left) == 0 || p.left[len(p.left)-1].ARN != arn:
		p.left = append(p.left, admin.LeftValue{ARN: arn, Reason: refused.Error()})
		p.bytes += len(refused.Message)
	}
}

// Wrap encrypts a data key under the target and wipes it. It checks that the caller can decrypt the
// result, which may become the only copy.
func (p *Page) Wrap(ctx context.Context, bound map[string]string, dataKey []byte) (fsm.WrappedKey, error) {
	defer crypto.Wipe(dataKey)
	keys := p.KMS(p.Command.Account, p.Region)
	encrypted, err := keys.Encrypt(ctx, p.ToID, bound, dataKey)
	if err != nil {
		return fsm.WrappedKey{}, err
	}
	again, err := keys.Decrypt(ctx, bound, encrypted.Blob)
	crypto.Wipe(again)
	return fsm.WrappedKey{KeyARN: encrypted.KeyARN, Default: encrypted.Managed, Blob: encrypted.Blob}, err
}

// Allow authorizes the change of a resource, and adds it to the audit record.
func (p *Page) Allow(permission service.Permission) error {
	res, err := p.Authorize(permission)
	if err == nil {
		p.RecordResource(res)
	}
	return err
}
