package model_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

var secretOutcomes = []string{
	"no secret", "marked for deletion",
	"created", "created without a value", "name taken", "name awaits deletion", "creation repeated",
	"new version", "first version put", "token repeated", "token repeated with labels", "token with another value",
	"too many versions", "too many labels", "version collected",
	"label moved", "rolled back", "label removed", "wrong holder", "current not removable", "no version to label",
	"value read", "unlabeled value read", "no such value", "label of another version",
	"deletion scheduled", "bad recovery window", "destroyed", "nothing to destroy", "restored", "recovery window ended",
}

func (s *secret) draw() prediction {
	switch n := s.IntN(100); {
	case s.arn == "" && n >= 80:
		return s.destroy()
	case n < 10, s.arn == "" && n < 60:
		return s.create()
	case n < 35:
		return s.put("PutSecretValue", s.anyVersion(), s.anyLabels())
	case n < 42:
		return s.put("UpdateSecret", s.anyVersion(), nil)
	case n < 50 && s.deleted != 0 && s.now < s.windowEnd:
		return s.restore()
	case n < 70:
		return s.moveLabel()
	case n < 93:
		return s.get()
	}
	return s.delete()
}

func (s *secret) fill() (prediction, bool) {
	switch {
	case s.arn == "":
		return s.create(), true
	case s.deleted != 0:
		return s.restore(), s.now < s.windowEnd
	case s.full:
		s.full = false
		return prediction{}, false
	}
	return s.put("PutSecretValue", s.newVersion(), nil), true
}

// newVersion returns a version with a new token. Its value is valid both as text and as base64.
func (s *secret) newVersion() secretVersion {
	n := s.next()
	return secretVersion{fmt.Sprintf("token-%026d", n), oneOf(s.history, "SecretString", "SecretBinary"), fmt.Sprintf("%08d", n), s.now}
}

// anyVersion returns a new version, an existing one, or an existing token with another value.
func (s *secret) anyVersion() secretVersion {
	v := s.newVersion()
	if old, found := s.version(s.anyID()); found && s.IntN(2) == 0 {
		return oneOf(s.history, old, old, secretVersion{old.id, old.member, v.value, s.now})
	}
	return v
}

// anyID returns the ID of a version, or sometimes an unknown one.
func (s *secret) anyID() string {
	if len(s.versions) == 0 || s.IntN(8) == 0 {
		return s.newVersion().id
	}
	return oneOf(s.history, s.versions...).id
}

func (s *secret) anyLabel() string {
	return oneOf(s.history, current, current, previous, upcoming, "blue", "green")
}

func (s *secret) anyLabels() (labels []string) {
	switch s.IntN(8) {
	case 0, 1, 2:
		return []string{s.anyLabel()}
	case 3:
		return []string{"blue", current}
	case 4:
		for range oneOf(s.history, 3, 19) {
			labels = append(labels, fmt.Sprint("label-", s.next()))
		}
	}
	return labels
}

// on starts a prediction for a call that needs a secret which is not marked for deletion.
func (s *secret) on(op string, body obj) (p prediction, usable bool) {
	body["SecretId"] = oneOf(s.history, s.name, cmp.Or(s.arn, s.name))
	maps.DeleteFunc(body, func(_ string, value any) bool { return value == "" })
	p = prediction{op: op, body: body}
	switch {
	case s.arn == "":
		return p.fails("no secret", noResource), false
	case s.deleted != 0:
		return p.fails("marked for deletion", badState), false
	}
	return p, true
}

func (s *secret) create() prediction {
	v := s.anyVersion()
	p := prediction{op: "CreateSecret", body: obj{"Name": s.name, "ClientRequestToken": v.id, v.member: v.value}}
	switch {
	case s.deleted != 0:
		return p.fails("name awaits deletion", badState)
	case slices.Contains(s.versions, v):
		return p.succeeds("creation repeated", obj{"ARN": s.arn, "VersionId": v.id}, nil)
	case s.arn != "":
		return p.fails("name taken", resourceExists)
	case s.IntN(2) == 0:
		delete(p.body, v.member)
		return p.succeeds("created without a value", obj{"VersionId": nil}, func(answer obj) {
			s.secretState = secretState{arn: answer["ARN"].(string), stages: map[string]string{}}
		})
	}
	return p.succeeds("created", obj{"Name": s.name, "VersionId": v.id}, func(answer obj) {
		s.secretState = secretState{arn: answer["ARN"].(string), versions: []secretVersion{v}, stages: map[string]string{current: v.id}}
	})
}

func (s *secret) put(op string, v secretVersion, labels []string) prediction {
	p, usable := s.on(op, obj{"ClientRequestToken": v.id, v.member: v.value})
	if labels != nil {
		p.body["VersionStages"] = labels
	}
	old, repeated := s.version(v.id)
	switch {
	case !usable:
		return p
	case !repeated:
		return s.add(p, v, labels)
	case old != v:
		return p.fails("token with another value", resourceExists)
	case labels == nil:
		return p.succeeds("token repeated", obj{"VersionId": v.id}, nil)
	}
	return s.relabel(p, "token repeated with labels", s.staged(v.id, labels...))
}

func (s *secret) add(p prediction, v secretVersion, labels []string) prediction {
	outcome, stages := "new version", s.staged(v.id, labels...)
	if labels == nil {
		stages = s.staged(v.id, current)
		delete(stages, upcoming)
	}
	if len(s.versions) == 0 {
		outcome, stages[current] = "first version put", v.id
	}
	switch {
	case len(s.versions) == maxSecretVersions:
		p.apply = func(obj) { s.full = true }
		return p.fails("too many versions", limit)
	case len(stages) > maxStages:
		p.apply = func(obj) { s.full = labels == nil }
		return p.fails("too many labels", limit)
	}
	shows := obj{"ARN": s.arn, "VersionId": v.id}
	if p.op == "PutSecretValue" {
		shows["VersionStages"] = keysWith(stages, v.id)
	}
	return p.succeeds(outcome, shows, func(obj) { s.versions, s.stages = append(s.versions, v), stages })
}

func (s *secret) relabel(p prediction, outcome string, stages map[string]string) prediction {
	if len(stages) > maxStages {
		return p.fails("too many labels", limit)
	}
	return p.succeeds(outcome, obj{"ARN": s.arn}, func(obj) { s.stages = stages })
}

func (s *secret) moveLabel() prediction {
	label, to := s.anyLabel(), s.anyID()
	holder, from := s.stages[label], ""
	if holder != "" { // AWS does not document the removal of a label that no version has
		from, to = oneOf(s.history, holder, holder, holder, "", s.anyID()), oneOf(s.history, to, to, "")
	}
	p, usable := s.on("UpdateSecretVersionStage", obj{"VersionStage": label, "RemoveFromVersionId": from, "MoveToVersionId": to})
	_, found := s.version(to)
	switch {
	case from == "" && to == "":
		return p.fails("no version to label", append(p.codes, badParameter)...)
	case !usable:
		return p
	case to != "" && !found:
		return p.fails("no version to label", noResource, badParameter)
	case from != holder && (from != "" || to != holder):
		return p.fails("wrong holder", badParameter)
	case to == "" && label == current:
		return p.fails("current not removable", badParameter)
	case to == "":
		stages := maps.Clone(s.stages)
		delete(stages, label)
		return s.relabel(p, "label removed", stages)
	case label == current && to != holder:
		return s.relabel(p, "rolled back", s.staged(to, label))
	}
	return s.relabel(p, "label moved", s.staged(to, label))
}

func (s *secret) get() prediction {
	id, label := oneOf(s.history, "", s.anyID()), oneOf(s.history, "", s.anyLabel())
	p, usable := s.on("GetSecretValue", obj{"VersionId": id, "VersionStage": label})
	v, found := s.version(cmp.Or(id, s.stages[cmp.Or(label, current)]))
	switch {
	case !usable:
		return p
	case id != "" && label != "" && (!found || s.stages[label] == ""):
		return p.fails("no such value", noResource, badState)
	case !found:
		return p.fails("no such value", noResource)
	case label != "" && s.stages[label] != v.id:
		return p.fails("label of another version", badState)
	case len(keysWith(s.stages, v.id)) == 0:
		return p.succeeds("unlabeled value read", s.shows(v), nil)
	}
	return p.succeeds("value read", s.shows(v), nil)
}

func (s *secret) delete() prediction {
	if s.deleted != 0 && s.IntN(4) > 0 || len(s.versions) > keptVersions && s.IntN(4) > 0 {
		return s.get() // gives the scheduled changes time
	}
	if s.deleted != 0 || s.IntN(3) == 0 { // AWS does not document a second deletion with a window
		return s.destroy()
	}
	days := oneOf(s.history, 0, 6, 7, 12, 30, 31)
	p, usable := s.on("DeleteSecret", obj{})
	if days != 0 {
		p.body["RecoveryWindowInDays"] = days
	}
	end := s.now + int64(cmp.Or(days, 30))*day
	switch {
	case days == 6 || days == 31:
		return p.fails("bad recovery window", append(p.codes, badParameter)...)
	case !usable:
		return p
	}
	return p.succeeds("deletion scheduled", obj{"DeletionDate": instant(end)}, func(obj) { s.deleted, s.windowEnd = s.now, end })
}

func (s *secret) destroy() prediction {
	p := prediction{op: "DeleteSecret", body: obj{"SecretId": s.name, "ForceDeleteWithoutRecovery": true}}
	if s.arn == "" {
		return p.succeeds("nothing to destroy", nil, nil)
	}
	return p.succeeds("destroyed", obj{"ARN": s.arn}, func(obj) { s.secretState = secretState{} })
}

func (s *secret) restore() prediction {
	p := prediction{op: "RestoreSecret", body: obj{"SecretId": s.name}}
	return p.succeeds("restored", obj{"ARN": s.arn}, func(obj) { s.deleted, s.windowEnd = 0, 0 })
}
