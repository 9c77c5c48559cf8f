package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"time"
)

// A ledger creates and rotates keys, and encrypts with them. Everything that was acknowledged must
// still be there later.
type ledger struct {
	*clients
	activity
	prefix      string // of all plaintexts
	count       int
	keys        []ledgerKey
	ciphertexts []ciphertext
}

type ledgerKey struct {
	arn  string
	made time.Duration
}

type ciphertext struct {
	key, blob, plaintext string // the last two in base64
	made                 time.Duration
}

func (l *ledger) start() {
	l.prefix = l.newSecret("a plaintext")
	l.keys = []ledgerKey{{arn: l.newKey("the first key of the ledger")}} // older than every backup
}

func (l *ledger) step() {
	if !l.paused {
		l.busy++
		pick(l.createKey, l.rotate, l.encrypt, l.encrypt, l.decrypt)()
		l.busy--
	}
}

// succeed makes a call that may be refused only with one of the codes. It returns nil unless the call
// has succeeded.
func (l *ledger) succeed(req request, codes ...string) *response {
	responses := l.call(req)
	last := responses[len(responses)-1]
	if last.outcome == refused && !slices.Contains(codes, last.code) {
		l.unexpected(req, last)
	}
	if last.outcome != succeeded {
		return nil
	}
	l.expectRecord(req, last)
	return last
}

func (l *ledger) keyRequest() request {
	l.count++
	return kmsRequest("CreateKey", object{"Description": fmt.Sprint("ledger key ", l.count)})
}

// createKeyOnce makes a single attempt. If that creates a key, the key must have an audit record.
func (l *ledger) createKeyOnce(m *machine) {
	l.busy++
	l.attempt(m, l.keyRequest(), newUUID())
	l.busy--
}

func (l *ledger) createKey() {
	if r := l.succeed(l.keyRequest()); r != nil {
		key := r.text("KeyMetadata", "Arn")
		l.keys = append(l.keys, ledgerKey{key, r.came})
		l.encryptWith(key)
	}
}

func (l *ledger) rotate() {
	key := pick(l.keys...).arn
	req := kmsRequest("RotateKeyOnDemand", object{"KeyId": key})
	if l.succeed(req, "LimitExceededException", "ConflictException") != nil {
		l.encryptWith(key)
	}
}

func (l *ledger) encrypt() { l.encryptWith(pick(l.keys...).arn) }

// encryptWith encrypts, and decrypts at once, probably on another member.
func (l *ledger) encryptWith(key string) {
	l.count++
	plaintext := base64.StdEncoding.EncodeToString(fmt.Append(nil, l.prefix, l.count))
	req := kmsRequest("Encrypt", object{"KeyId": key, "Plaintext": plaintext})
	req.about = "with " + key
	if r := l.succeed(req); r != nil && !(r.stale && r.proved < l.operator.rolledBack) { // that may have removed the material
		c := ciphertext{key, r.text("CiphertextBlob"), plaintext, r.came}
		l.ciphertexts = append(l.ciphertexts, c)
		l.verify(c, l.succeed(c.decryption()))
	}
}

func (l *ledger) decrypt() {
	if len(l.ciphertexts) > 0 {
		c := pick(l.ciphertexts...)
		l.verify(c, l.succeed(c.decryption()))
	}
}

func (c ciphertext) decryption() request {
	req := kmsRequest("Decrypt", object{"CiphertextBlob": c.blob})
	req.about = fmt.Sprintf("of a ciphertext made at %.4f with %s", c.made.Seconds(), c.key)
	return req
}

// verify checks the response to a decryption, unless it is nil.
func (l *ledger) verify(c ciphertext, r *response) {
	if r != nil && (r.outcome != succeeded || r.text("Plaintext") != c.plaintext) {
		l.unexpected(c.decryption(), r)
	}
}

// forgetAfter drops what was acknowledged from a time on, because its loss has been announced.
func (l *ledger) forgetAfter(kept time.Duration, lost func(key string) bool) {
	l.expiring = slices.DeleteFunc(l.expiring, func(e *expiring) bool { return e.made >= kept })
	l.keys = slices.DeleteFunc(l.keys, func(k ledgerKey) bool { return k.made >= kept && lost(k.arn) })
	l.ciphertexts = slices.DeleteFunc(l.ciphertexts, func(c ciphertext) bool { return c.made >= kept && lost(c.key) })
}

// checkAll checks that every key exists once, and that every ciphertext decrypts. It returns the
// ARNs of all keys in the cluster.
func (l *ledger) checkAll() (keys []string) {
	for _, key := range l.keys {
		l.require("kms", "DescribeKey", object{"KeyId": key.arn})
	}
	for _, c := range l.ciphertexts {
		l.verify(c, l.insist(c.decryption()))
	}
	seen := map[string]bool{}
	var listed struct{ Keys []struct{ KeyArn string } }
	check(json.Unmarshal(l.require("kms", "ListKeys", object{"Limit": 1000}).body, &listed))
	for _, key := range listed.Keys {
		description := l.require("kms", "DescribeKey", object{"KeyId": key.KeyArn}).text("KeyMetadata", "Description")
		if seen[description] {
			l.fail("retries of one CreateKey call have created two keys: %q", description)
		}
		seen[description] = true
		keys = append(keys, key.KeyArn)
	}
	return keys
}
