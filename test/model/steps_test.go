package model_test

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/kmsd/kmsd/test/kit/testkit"
)

// step is one call and its expected response.
type step struct {
	op   string
	body obj
	want string // the code of the refusal, or ok
	// or is another acceptable code, for cases in which the documentation does not say which of two
	// errors takes precedence.
	or string
	// shows are the expected members of a successful response.
	shows obj
	// apply updates the model after a success.
	apply func(answer obj)
	// uses are the keys whose last use is updated by a success.
	uses []*key
}

// generator draws steps from a seed.
type generator struct {
	*rand.Rand
	w *world
}

// pick draws one of a list.
func pick[T any](p *generator, of ...T) T { return of[p.IntN(len(of))] }

// anyKey picks a key, usually one that exists and is among the first, so that those have long
// histories.
func (p *generator) anyKey() *key {
	alive := p.w.alive()
	if len(alive) == 0 || p.IntN(25) == 0 {
		return pick(p, p.w.keys...)
	}
	return alive[min(p.IntN(len(alive)), p.IntN(len(alive)))]
}

// keyIn draws a key in a state, if there is one, and now and then any.
func (p *generator) keyIn(state string) *key {
	k := p.anyKey()
	for tries := 0; k.state != state && tries < 5; tries++ {
		k = p.anyKey()
	}
	return k
}

// idOf is a way to name the key where aliases are not accepted.
func (p *generator) idOf(k *key) string { return pick(p, k.id, k.arn()) }

// nameOf is a way to name the key in cryptography.
func (p *generator) nameOf(k *key) string {
	names := []string{k.id, k.arn()}
	for _, name := range p.w.namesOf(k) {
		names = append(names, name, testkit.AliasARN(name))
	}
	return pick(p, names...)
}

// weighted are the steps and how often they are drawn.
var weighted = []struct {
	weight int
	draw   func(*generator) step
}{
	{2, (*generator).create}, {12, (*generator).enable}, {5, (*generator).disable}, {11, (*generator).schedule}, {7, (*generator).cancel}, {3, (*generator).describe},
	{5, (*generator).tag}, {3, (*generator).untag}, {12, (*generator).enableRotation}, {4, (*generator).disableRotation}, {9, (*generator).rotate},
	{9, (*generator).createAlias}, {2, (*generator).updateAlias}, {1, (*generator).deleteAlias},
	{8, (*generator).encrypt}, {3, (*generator).dataKey}, {16, (*generator).decrypt}, {4, (*generator).reEncrypt},
}

func (p *generator) draw() step {
	if len(p.w.alive()) < 3 {
		return p.create()
	}
	total := 0
	for _, e := range weighted {
		total += e.weight
	}
	dice := p.IntN(total)
	for _, e := range weighted {
		if dice -= e.weight; dice < 0 {
			return e.draw(p)
		}
	}
	panic("unreachable")
}

func (p *generator) create() step {
	if len(p.w.alive()) >= 5 {
		return p.encrypt()
	}
	k := &key{number: len(p.w.keys), created: p.w.now, state: enabled, tags: map[string]string{}, description: pick(p, "", "a key", "ключ"), materials: []*material{{}}}
	body := obj{"Description": k.description}
	if p.IntN(2) == 0 {
		k.tags["made"] = "with the key"
		body["Tags"] = []obj{{"TagKey": "made", "TagValue": "with the key"}}
	}
	return step{op: "CreateKey", body: body, apply: func(answer obj) {
		k.id, _ = answer["KeyMetadata"].(obj)["KeyId"].(string)
		p.w.keys = append(p.w.keys, k)
	}}
}

func (p *generator) enable() step {
	k := p.keyIn(disabled)
	return step{op: "EnableKey", body: obj{"KeyId": p.idOf(k)}, want: k.notPending(), apply: func(obj) { k.state = enabled }}
}

func (p *generator) disable() step {
	k := p.anyKey()
	return step{op: "DisableKey", body: obj{"KeyId": p.idOf(k)}, want: k.notPending(), apply: func(obj) { k.state = disabled }}
}

// schedule schedules a deletion. The waiting period is 7 to 30 days and defaults to 30. Other
// values are refused before any further check.
func (p *generator) schedule() step {
	k, days := p.anyKey(), 30
	body, want := obj{"KeyId": p.idOf(k)}, k.notPending()
	if p.IntN(4) != 0 {
		days = pick(p, 7, 7, 7, 7, 8, 15, 29, 30, 6, 31, 366)
		body["PendingWindowInDays"] = days
	}
	if days < 7 || days > 30 {
		want = badRequest
	}
	date := p.w.now + int64(days)*day
	return step{op: "ScheduleKeyDeletion", body: body, want: want,
		shows: obj{"KeyId": k.arn(), "KeyState": pending, "PendingWindowInDays": float64(days), "DeletionDate": float64(date) / 1000},
		apply: func(obj) { k.state, k.deletion = pending, date },
	}
}

// cancel leaves the key disabled, whatever it was before.
func (p *generator) cancel() step {
	k := p.keyIn(pending)
	want := k.anyState()
	if k.state == enabled || k.state == disabled {
		want = invalidState
	}
	return step{op: "CancelKeyDeletion", body: obj{"KeyId": p.idOf(k)}, want: want, shows: obj{"KeyId": k.arn()},
		apply: func(obj) { k.state, k.deletion = disabled, 0 }}
}

func (p *generator) describe() step {
	k, text := p.anyKey(), pick(p, "", "another", `"<&> é`, "the third")
	return step{op: "UpdateKeyDescription", body: obj{"KeyId": p.idOf(k), "Description": text}, want: k.notPending(),
		apply: func(obj) { k.description = text }}
}

// tagNames is short, so that tags get overwritten.
var tagNames = []string{"a", "A", "b", "owner", "é"}

func bulk(n int) string { return fmt.Sprint("bulk", n) }

// tag adds tags. Invalid tags are refused first, and the limit of 50 tags per key is checked last.
func (p *generator) tag() step {
	k := p.anyKey()
	given := map[string]string{}
	var list []obj
	add := func(name, value string) {
		given[name] = value
		list = append(list, obj{"TagKey": name, "TagValue": value})
	}
	want := k.notPending()
	switch dice := p.IntN(12); {
	case dice == 0:
		add("twice", "1")
		add("twice", "2")
		want = badTag
	case dice == 1:
		add(pick(p, "aws:x", "AWS:x"), "1")
		want = badTag
	case dice == 2:
		for n := range 47 {
			add(bulk(n), fmt.Sprint(p.IntN(3)))
		}
	default:
		for _, n := range p.Perm(len(tagNames))[:1+p.IntN(3)] {
			add(tagNames[n], pick(p, "", "1", "2", "3"))
		}
	}
	after := maps.Clone(k.tags)
	maps.Copy(after, given)
	if want == ok && len(after) > 50 {
		want = badTag
	}
	return step{op: "TagResource", body: obj{"KeyId": p.idOf(k), "Tags": list}, want: want, apply: func(obj) { k.tags = after }}
}

// untag ignores tags that do not exist.
func (p *generator) untag() step {
	k, names := p.anyKey(), []string{"nobody"}
	if _, many := k.tags[bulk(0)]; many && p.IntN(2) == 0 {
		names = nil
		for n := range 47 {
			names = append(names, bulk(n))
		}
	}
	names = append(names, tagNames[p.IntN(len(tagNames))], "made")
	return step{op: "UntagResource", body: obj{"KeyId": p.idOf(k), "TagKeys": names}, want: k.notPending(), apply: func(obj) {
		k.tags = maps.Clone(k.tags)
		for _, name := range names {
			delete(k.tags, name)
		}
	}}
}

// enableRotation counts from now, unless the key rotates already and the call gives the same period or none.
func (p *generator) enableRotation() step {
	k := p.keyIn(enabled)
	days := cmp.Or(k.period, 365)
	body, want := obj{"KeyId": p.idOf(k)}, k.onlyEnabled()
	if p.IntN(3) != 0 {
		days = pick(p, 90, 90, 90, 91, 180, 365, 2560, 89, 2561)
		body["RotationPeriodInDays"] = days
	}
	if days < 90 || days > 2560 {
		want = badRequest
	}
	next := p.w.now + int64(days)*day
	if days == k.period {
		next = k.next
	}
	return step{op: "EnableKeyRotation", body: body, want: want, apply: func(obj) { k.period, k.next = days, next }}
}

func (p *generator) disableRotation() step {
	k := p.keyIn(enabled)
	return step{op: "DisableKeyRotation", body: obj{"KeyId": p.idOf(k)}, want: k.onlyEnabled(), apply: func(obj) { k.period, k.next = 0, 0 }}
}

// rotate rotates a key, 25 times in its life at most, and not within 20 minutes of an
// automatic rotation.
func (p *generator) rotate() step {
	return p.rotateKey(p.keyIn(enabled))
}

func (p *generator) rotateKey(k *key) step {
	s := step{op: "RotateKeyOnDemand", body: obj{"KeyId": p.idOf(k)}, want: k.onlyEnabled(), shows: obj{"KeyId": testkit.ARN(k.id)}}
	busy := k.period != 0 && k.next-p.w.now <= 20*minute
	switch {
	case s.want != ok:
	case k.askedEver >= 25 && busy:
		s.want, s.or = limit, conflict
	case k.askedEver >= 25:
		s.want = limit
	case busy:
		s.want = conflict
	}
	s.apply = func(obj) {
		k.askedEver++
		k.materials = append(k.materials, &material{rotated: p.w.now, kind: "ON_DEMAND"})
	}
	return s
}

// aliasNames is short, so that names collide.
var aliasNames = []string{"alias/a", "alias/b/c", "alias/A", "alias/0"}

func (p *generator) createAlias() step {
	k, name := p.anyKey(), pick(p, aliasNames...)
	want := k.notPending()
	if want == ok && p.w.aliases[name] != nil {
		want = exists
	}
	return step{op: "CreateAlias", body: obj{"AliasName": name, "TargetKeyId": p.idOf(k)}, want: want, apply: func(obj) { p.w.aliases[name] = k }}
}

// updateAlias checks only the state of the new key.
func (p *generator) updateAlias() step {
	k, name := p.anyKey(), pick(p, aliasNames...)
	s := step{op: "UpdateAlias", body: obj{"AliasName": name, "TargetKeyId": p.idOf(k)}, want: k.notPending(), apply: func(obj) { p.w.aliases[name] = k }}
	switch missing := p.w.aliases[name] == nil; {
	case missing && s.want != ok:
		s.or = notFound
	case missing:
		s.want = notFound
	}
	return s
}

func (p *generator) deleteAlias() step {
	name := pick(p, aliasNames...)
	s := step{op: "DeleteAlias", body: obj{"AliasName": name}, apply: func(obj) { delete(p.w.aliases, name) }}
	if p.w.aliases[name] == nil {
		s.want = notFound
	}
	return s
}

func (p *generator) context() obj {
	return pick(p, obj{}, obj{"app": "a"}, obj{"app": "a", "user": "é"})
}

// keep remembers a ciphertext that was made under the key's current material.
func (p *generator) keep(k *key, answer obj, plain string, context obj) {
	text, _ := answer["CiphertextBlob"].(string)
	p.w.blobs = append(p.w.blobs, &blob{key: k, material: k.current(), text: text, plain: plain, context: context})
}

func (p *generator) encrypt() step {
	k, context := p.anyKey(), p.context()
	plain := base64.StdEncoding.EncodeToString(fmt.Append(nil, "plaintext ", p.Uint64()))
	return step{op: "Encrypt", body: obj{"KeyId": p.nameOf(k), "Plaintext": plain, "EncryptionContext": context}, want: k.onlyEnabled(),
		shows: obj{"KeyId": k.arn(), "EncryptionAlgorithm": "SYMMETRIC_DEFAULT"}, uses: []*key{k},
		apply: func(answer obj) { p.keep(k, answer, plain, context) },
	}
}

func (p *generator) dataKey() step {
	k, context := p.anyKey(), p.context()
	return step{op: pick(p, "GenerateDataKey", "GenerateDataKeyWithoutPlaintext"), want: k.onlyEnabled(),
		body:  obj{"KeyId": p.nameOf(k), "KeySpec": "AES_256", "EncryptionContext": context},
		shows: obj{"KeyId": k.arn(), "KeyMaterialId": k.current().id}, uses: []*key{k},
		apply: func(answer obj) {
			plain, _ := answer["Plaintext"].(string)
			p.keep(k, answer, plain, context)
		},
	}
}

// anyBlob picks a ciphertext, preferably one that decrypts.
func (p *generator) anyBlob() *blob {
	n := len(p.w.blobs)
	b := p.w.blobs[p.IntN(n)]
	for tries := 0; b.readable() != ok && tries < 2; tries++ {
		b = p.w.blobs[p.IntN(n)]
	}
	return b
}

// readable returns the expected result of decrypting the blob. A deleted key gives the same error
// as a key that never existed.
func (b *blob) readable() string {
	if b.key.state == deleted {
		return denied
	}
	return b.key.onlyEnabled()
}

func (b *blob) shows() obj {
	out := obj{"KeyId": b.key.arn(), "KeyMaterialId": b.material.id}
	if b.plain != "" {
		out["Plaintext"] = b.plain
	}
	return out
}

func (p *generator) decrypt() step {
	if len(p.w.blobs) == 0 {
		return p.encrypt()
	}
	b := p.anyBlob()
	s := step{op: "Decrypt", body: obj{"CiphertextBlob": b.text, "EncryptionContext": b.context}, want: b.readable(), shows: b.shows(), uses: []*key{b.key}}
	other := p.anyKey()
	switch dice := p.IntN(8); {
	case b.key.state == deleted:
	case dice == 0:
		s.body["KeyId"] = p.nameOf(b.key)
	case dice == 1 && other != b.key && other.state == enabled:
		s.body["KeyId"], s.want = p.nameOf(other), incorrectKey
	case dice == 2 && s.want == ok:
		s.body["EncryptionContext"], s.want = obj{"app": "another"}, badBlob
	}
	return s
}

// reEncrypt brings a ciphertext under a key's current material.
func (p *generator) reEncrypt() step {
	if len(p.w.blobs) == 0 {
		return p.encrypt()
	}
	b, to, context := p.anyBlob(), pick(p, p.w.alive()...), p.context()
	s := step{op: "ReEncrypt", want: b.readable(), uses: []*key{b.key, to},
		body: obj{"CiphertextBlob": b.text, "SourceEncryptionContext": b.context, "DestinationKeyId": p.nameOf(to), "DestinationEncryptionContext": context},
		shows: obj{"KeyId": to.arn(), "SourceKeyId": b.key.arn(), "SourceKeyMaterialId": b.material.id,
			"DestinationKeyMaterialId": to.current().id},
		apply: func(answer obj) { p.keep(to, answer, b.plain, context) },
	}
	if s.want == ok {
		s.want = to.onlyEnabled()
	}
	return s
}

// pass draws how much time passes: up to just before, at, or after a date at which
// something is due, or any time, up to years.
func (p *generator) pass() int64 {
	dates := p.w.dates()
	if k := slices.IndexFunc(p.w.keys, func(k *key) bool { return k.state == pending }); k >= 0 && p.IntN(3) != 0 {
		dates = []int64{p.w.keys[k].deletion + hour}
	}
	if len(dates) > 0 && p.IntN(4) != 0 {
		at := dates[min(p.IntN(len(dates)), p.IntN(len(dates)))] // prefer the earlier dates
		return max(1, at-p.w.now+pick(p, -1, 0, 0, 1, -19*minute, -21*minute, hour))
	}
	return pick(p, second, minute, hour, day, 7*day, 30*day, 365*day, 3*365*day)
}

func (s *step) String() string {
	body := maps.Clone(s.body)
	if text, long := body["CiphertextBlob"].(string); long {
		body["CiphertextBlob"] = text[:8] + "…" + text[len(text)-8:]
	}
	if list, tags := body["Tags"].([]obj); tags && len(list) > 3 {
		body["Tags"] = fmt.Sprint(len(list), " tags")
	}
	want := "succeeds"
	if s.want != ok {
		want = "answers " + s.want
	}
	return fmt.Sprintf("%s %v %s", s.op, body, want)
}

// accepts reports whether the code is one that the step allows.
func (s *step) accepts(code string) bool {
	return code == s.want || s.or != "" && code == s.or
}

// missing lists the members of an answer that are not as the step shows them.
func (s *step) missing(answer obj) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(s.shows)) {
		if answer[name] != s.shows[name] {
			out = append(out, fmt.Sprintf("%s is %v, want %v", name, answer[name], s.shows[name]))
		}
	}
	return out
}
