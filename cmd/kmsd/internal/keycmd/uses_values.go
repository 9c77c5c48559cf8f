package keycmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// maxCheckedValues limits the values whose readers and writers are looked up.
const maxCheckedValues = 20

// A valueUse is a service's call for one value. Its allowed principals are candidates until they are confirmed.
type valueUse struct {
	use
	value string // an ARN
}

// narrowUses returns the key's uses, limited to the values that are stored under it. An application with the right to
// one secret may use any key through Secrets Manager, but depends only on that secret's key.
//
// With onlyHolders, a principal counts only if it may also read or write the value itself.
func (d *details) narrowUses(ctx context.Context, onlyHolders bool) useList {
	list, pending := d.splitUses(onlyHolders)
	confirmed, err := d.confirmUses(ctx, pending, onlyHolders)
	list.gap.failed(err)
	list.all = append(list.all, confirmed...)
	return list
}

// splitUses returns the uses that need no further question, and those of the values to check.
func (d *details) splitUses(onlyHolders bool) (list useList, pending []valueUse) {
	list.gap = d.generalUses.gap
	checked, unchecked := map[string]bool{}, map[string]bool{}
	for _, u := range d.generalUses.all {
		settled, open := u.split(onlyHolders)
		list.all = append(list.all, settled)
		if len(open.allowed) == 0 {
			continue
		}
		values := d.valuesOf(u.route)
		list.valuesGap = cmp.Or(list.valuesGap, values.gap)
		open.unconfirmed = values.Incomplete != ""
		for _, arn := range values.arns {
			if checked[arn] || len(checked) < maxCheckedValues {
				checked[arn] = true
				pending = append(pending, open.forValue(arn))
			} else {
				unchecked[arn] = true
				open.unconfirmed = true
			}
		}
		if open.unconfirmed {
			list.all = append(list.all, open)
		}
	}
	list.uncheckedValues = len(unchecked)
	return list, pending
}

func (d *details) valuesOf(r *route) *valueList {
	if r.kind == kindSecrets {
		return &d.Secrets
	}
	return &d.Parameters
}

// split separates the principals whose use depends on the value. Another account may have values of its own.
func (u use) split(onlyHolders bool) (settled, open use) {
	settled, open = u, u
	settled.allowed, open.allowed = nil, nil
	isContextKey := func(name string) bool { return strings.HasPrefix(name, "kms:encryptioncontext") }
	for _, who := range u.allowed {
		testsValue := !who.External && slices.ContainsFunc(who.If, isContextKey)
		if u.storesValues() && (onlyHolders || testsValue) {
			open.allowed = append(open.allowed, who)
		} else {
			settled.allowed = append(settled.allowed, who)
		}
	}
	return settled, open
}

// storesValues reports whether the call is for a secret or a parameter.
func (u use) storesValues() bool { return u.route != nil && u.route.contextKey != "" }

func (u use) forValue(arn string) valueUse {
	u.unconfirmed = false
	u.values = maps.Clone(u.values)
	u.values["kms:EncryptionContext:"+u.route.contextKey] = []string{arn}
	return valueUse{u, arn}
}

// holderQuestions ask who may do something to the value that causes the call.
func (u valueUse) holderQuestions() (questions []question) {
	for _, operation := range u.route.causes {
		action := u.route.service + ":" + operation
		if operation != readByPath {
			questions = append(questions, question{action: action, resource: u.value})
			continue
		}
		root := strings.Index(u.value, "/")
		for end := strings.LastIndex(u.value, "/"); end > root; end = strings.LastIndex(u.value[:end], "/") {
			questions = append(questions, question{action: action, resource: u.value[:end]})
		}
		questions = append(questions, question{action: action, resource: u.value[:root+1]})
	}
	return questions
}

// confirmUses keeps the candidates that are allowed each call.
func (d *details) confirmUses(ctx context.Context, pending []valueUse, onlyHolders bool) (uses []use, err error) {
	var questions []question
	for _, u := range pending {
		questions = append(questions, u.question)
		if onlyHolders {
			questions = append(questions, u.holderQuestions()...)
		}
	}
	if err := d.access.ask(ctx, questions); err != nil {
		return nil, err
	}
	for _, u := range pending {
		u.allowed = among(d.access.answer(u.question), u.allowed)
		if onlyHolders {
			var holders []admin.AllowedPrincipal
			for _, q := range u.holderQuestions() {
				holders = append(holders, d.access.answer(q)...)
			}
			u.allowed = among(u.allowed, holders)
		}
		uses = append(uses, u.use)
	}
	return uses, nil
}

// among returns the entries whose principal is also one of others. Two policies can name another account in
// different ways, so any other account matches.
func among(list, others []admin.AllowedPrincipal) (found []admin.AllowedPrincipal) {
	known := byPrincipal(others)
	hasOtherAccount := slices.ContainsFunc(others, isOtherAccount)
	for _, who := range list {
		if _, ok := known[who.Principal]; ok || (hasOtherAccount && isOtherAccount(who)) {
			found = append(found, who)
		}
	}
	return found
}
