package model_test

import (
	"cmp"
	"maps"
	"slices"
)

const (
	current  = "AWSCURRENT"
	previous = "AWSPREVIOUS"
	upcoming = "AWSPENDING"

	noResource     = "ResourceNotFoundException"
	resourceExists = "ResourceExistsException"
	badState       = "InvalidRequestException"
	badParameter   = "InvalidParameterException"

	keptVersions = 100
	// These two are from docs/reference/limits.md.
	maxSecretVersions = 150
	maxStages         = 20
)

// secret is the model of a secret (AWS: the API reference of Secrets Manager, "What's in a secret").
type secret struct {
	*history
	name string
	secretState
}

// secretState is zero while the secret does not exist.
type secretState struct {
	arn                string
	versions           []secretVersion   // the oldest first
	stages             map[string]string // version IDs by staging label
	deleted, windowEnd int64
	full               bool // a write has found no room for its version
}

type secretVersion struct {
	id      string
	member  string // SecretString or SecretBinary
	value   string
	created int64
}

func (s *secret) version(id string) (secretVersion, bool) {
	i := slices.IndexFunc(s.versions, func(v secretVersion) bool { return v.id == id })
	if i < 0 {
		return secretVersion{}, false
	}
	return s.versions[i], true
}

// staged returns the labels as they are after some have moved to a version.
func (s *secret) staged(id string, labels ...string) map[string]string {
	stages := maps.Clone(s.stages)
	for _, label := range labels {
		if holder := stages[label]; label == current && holder != "" && holder != id {
			stages[previous] = holder
		}
		stages[label] = id
	}
	return stages
}

// surplus returns the index of the version that is collected next, or -1.
func (s *secret) surplus() int {
	if len(s.versions) <= keptVersions {
		return -1
	}
	return slices.IndexFunc(s.versions, func(v secretVersion) bool { return len(keysWith(s.stages, v.id)) == 0 })
}

func (s *secret) due() int64 {
	if s.deleted != 0 {
		return s.windowEnd + hour // docs/reference/compatibility.md
	}
	if i := s.surplus(); i >= 0 {
		return s.versions[i].created + day
	}
	return 0
}

func (s *secret) applyDue() (changed bool) {
	for s.due() != 0 && s.due() <= s.now {
		changed = true
		if s.deleted != 0 {
			s.secretState = secretState{}
			s.reach("recovery window ended")
			break
		}
		i := s.surplus()
		s.versions = slices.Delete(s.versions, i, i+1)
		s.reach("version collected")
	}
	return changed
}

// shows returns GetSecretValue's response.
func (s *secret) shows(v secretVersion) obj {
	members := obj{
		"ARN": s.arn, "Name": s.name, "VersionId": v.id, "VersionStages": keysWith(s.stages, v.id),
		"CreatedDate": instant(v.created), "SecretString": nil, "SecretBinary": nil,
	}
	members[v.member] = v.value
	return members
}

func (s *secret) observe(node int, all bool) string {
	described, code := s.call(node, "DescribeSecret", obj{"SecretId": s.name})
	if s.arn == "" {
		return differences(noResource, code)
	}
	labeled, _ := described["VersionIdsToStages"].(obj)
	want := obj{}
	for _, id := range s.stages {
		want[id] = keysWith(s.stages, id)
	}
	return cmp.Or(
		differences(obj{"ARN": s.arn, "DeletedDate": instant(s.deleted), "VersionIdsToStages": want}, described),
		differences(len(want), float64(len(labeled))),
		s.observeVersions(node),
		s.observeValues(node, all),
	)
}

func (s *secret) observeVersions(node int) string {
	body := obj{"SecretId": s.name, "IncludeDeprecated": true, "MaxResults": 100}
	listed, code := s.pages(node, "ListSecretVersionIds", body, "Versions")
	slices.SortFunc(listed, func(a, b any) int { // the order is not documented; the history's IDs increase
		return cmp.Compare(a.(obj)["VersionId"].(string), b.(obj)["VersionId"].(string))
	})
	var want []any
	for _, v := range s.versions {
		want = append(want, obj{"VersionId": v.id, "VersionStages": keysWith(s.stages, v.id), "CreatedDate": instant(v.created)})
	}
	return cmp.Or(code, differences(want, listed))
}

func (s *secret) observeValues(node int, all bool) string {
	for _, v := range s.versions {
		if s.deleted != 0 || !all && v.id != s.stages[current] {
			continue
		}
		answer, _ := s.call(node, "GetSecretValue", obj{"SecretId": s.name, "VersionId": v.id})
		if diff := differences(s.shows(v), answer); diff != "" {
			return diff
		}
	}
	return ""
}
