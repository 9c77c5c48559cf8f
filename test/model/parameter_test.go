package model_test

import (
	"cmp"
	"slices"
)

const (
	noParameter        = "ParameterNotFound"
	noParameterVersion = "ParameterVersionNotFound"
	maxVersionLabels   = 10
)

var parameterOutcomes = []string{
	"no parameter", "created", "no type", "name taken", "overwritten", "oldest version evicted", "oldest version labeled",
	"no downgrade", "policy needs the advanced tier", "expiration set", "expiration kept", "expiration cleared", "expired",
	"labeled", "label moved", "invalid label", "too many labels", "no version to label", "unlabeled", "label not on the version",
	"latest read", "read by number", "read by label", "no such version", "evicted version", "batch read", "deleted",
}

// parameter is the model of a parameter (AWS: the API reference of Systems Manager, "Working with
// parameter versions", "Working with parameter labels", "Assigning parameter policies").
type parameter struct {
	*history
	name string
	parameterState
}

// parameterState is zero while the parameter does not exist.
type parameterState struct {
	versions []parameterVersion // the oldest first
	labels   map[string]int
	advanced bool
	expires  int64
}

type parameterVersion struct {
	number      int
	kind, value string
	modified    int64
}

func (p *parameter) exists() bool { return len(p.versions) > 0 }

func (p *parameter) latest() parameterVersion {
	if !p.exists() {
		return parameterVersion{}
	}
	return p.versions[len(p.versions)-1]
}

func (p *parameter) version(number int) (parameterVersion, bool) {
	i := slices.IndexFunc(p.versions, func(v parameterVersion) bool { return v.number == number })
	if i < 0 {
		return parameterVersion{}, false
	}
	return p.versions[i], true
}

func (p *parameter) due() int64 { return p.expires }

func (p *parameter) applyDue() bool {
	if p.expires == 0 || p.now < p.expires {
		return false
	}
	p.parameterState = parameterState{}
	p.reach("expired")
	return true
}

func (p *parameter) shows(v parameterVersion) obj {
	return obj{"Name": p.name, "Version": v.number, "Type": v.kind, "Value": v.value, "LastModifiedDate": instant(v.modified)}
}

func (p *parameter) observe(node int, all bool) string {
	latest, code := p.call(node, "GetParameter", obj{"Name": p.name, "WithDecryption": true})
	if !p.exists() {
		// After a jump of the clock, an expired parameter's values are refused before it is deleted. Its tags are not.
		_, tagsCode := p.call(node, "ListTagsForResource", obj{"ResourceType": "Parameter", "ResourceId": p.name})
		return cmp.Or(differences(noParameter, code), differences("InvalidResourceId", tagsCode))
	}
	var want []any
	for _, v := range p.versions {
		entry := p.shows(v)
		entry["Labels"] = keysWith(p.labels, v.number)
		if v.kind == "SecureString" && !all {
			delete(entry, "Value")
		}
		want = append(want, entry)
	}
	listed, code := p.pages(node, "GetParameterHistory", obj{"Name": p.name, "WithDecryption": all}, "Parameters")
	return cmp.Or(code, differences(p.shows(p.latest()), latest["Parameter"]), differences(want, listed))
}
