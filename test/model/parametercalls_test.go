package model_test

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"
)

func (p *parameter) draw() prediction {
	if len(p.versions) == keptVersions && p.IntN(2) == 0 {
		return p.aroundEviction()
	}
	switch n := p.IntN(100); {
	case n < 35, !p.exists() && n < 70:
		return p.put(p.anyWrite())
	case n < 58:
		return p.label()
	case n < 68:
		return p.unlabel(p.anyNumber())
	case n < 92:
		return p.get(p.anySelector())
	case n < 98:
		return p.getMany()
	}
	return p.delete()
}

// aroundEviction returns a call that concerns the oldest version of a full history.
func (p *parameter) aroundEviction() prediction {
	oldest := p.versions[0].number
	switch p.IntN(6) {
	case 0:
		return p.labelVersion(oldest, true)
	case 1:
		return p.unlabel(oldest)
	case 2, 3:
		evicted := max(1, oldest-1)
		return p.get(":"+strconv.Itoa(evicted), evicted, "read by number")
	}
	return p.put(parameterWrite{overwrite: true, expires: keep})
}

// fill stops when the next write would evict a version.
func (p *parameter) fill() (prediction, bool) {
	return p.put(parameterWrite{kind: p.anyType(), overwrite: true, expires: keep}), len(p.versions) < keptVersions
}

// parameterWrite is what varies in a PutParameter.
type parameterWrite struct {
	kind, tier string
	overwrite  bool
	expires    int64 // 0 removes the policies
}

// keep is the expiration of a write without policies.
const keep = -1

func (p *parameter) anyType() string { return oneOf(p.history, "String", "String", "SecureString") }

func (p *parameter) anyWrite() parameterWrite {
	w := parameterWrite{oneOf(p.history, p.anyType(), p.anyType(), ""), oneOf(p.history, "", "", "Standard", "Advanced"), p.IntN(6) > 0, keep}
	switch {
	case w.tier != "" && p.IntN(3) == 0:
		w.expires = (p.now/second+1)*second + (1+p.Int64N(48))*hour
	case w.tier != "Standard" && p.advanced && p.IntN(4) == 0:
		w.expires = 0
	}
	return w
}

func (w parameterWrite) body(name, value string) obj {
	body := obj{"Name": name, "Value": value, "Type": w.kind, "Tier": w.tier, "Overwrite": w.overwrite}
	maps.DeleteFunc(body, func(_ string, value any) bool { return value == "" })
	if w.expires == 0 {
		body["Policies"] = "[]"
	} else if w.expires != keep {
		const policy = `[{"Type": "Expiration", "Version": "1.0", "Attributes": {"Timestamp": %q}}]`
		body["Policies"] = fmt.Sprintf(policy, time.UnixMilli(w.expires).UTC().Format(time.RFC3339))
	}
	return body
}

// refusals returns the rules that a write breaks, and their errors. AWS does not document their order.
func (p *parameter) refusals(w parameterWrite) (rules, codes []string) {
	for _, r := range []struct {
		broken     bool
		rule, code string
	}{
		{!p.exists() && w.kind == "", "no type", badRequest},
		{p.exists() && !w.overwrite, "name taken", "ParameterAlreadyExists"},
		{p.advanced && w.tier == "Standard", "no downgrade", badRequest},
		{w.expires > 0 && w.tier == "Standard", "policy needs the advanced tier", badRequest},
		{len(p.versions) == keptVersions && len(keysWith(p.labels, p.versions[0].number)) > 0,
			"oldest version labeled", "ParameterMaxVersionLimitExceeded"},
	} {
		if r.broken {
			rules, codes = append(rules, r.rule), append(codes, r.code)
		}
	}
	return rules, codes
}

func (p *parameter) put(w parameterWrite) prediction {
	v := parameterVersion{p.latest().number + 1, cmp.Or(w.kind, p.latest().kind), fmt.Sprint("value ", p.next()), p.now}
	call := prediction{op: "PutParameter", body: w.body(p.name, v.value)}
	if rules, codes := p.refusals(w); rules != nil {
		return call.fails(rules[0], codes...)
	}
	tier := "Standard"
	if p.advanced || w.tier == "Advanced" {
		tier = "Advanced"
	}
	return call.succeeds(p.outcomeOf(w), obj{"Version": v.number, "Tier": tier}, func(obj) {
		p.versions = append(p.versions[max(0, len(p.versions)+1-keptVersions):], v)
		p.advanced = tier == "Advanced"
		if w.expires != keep {
			p.expires = w.expires
		}
	})
}

func (p *parameter) outcomeOf(w parameterWrite) string {
	switch {
	case !p.exists():
		return "created"
	case len(p.versions) == keptVersions:
		return "oldest version evicted"
	case w.expires > 0:
		return "expiration set"
	case p.expires != 0 && w.expires == 0:
		return "expiration cleared"
	case p.expires != 0:
		return "expiration kept"
	}
	return "overwritten"
}

// anyNumber prefers the versions around both ends of the history.
func (p *parameter) anyNumber() int {
	latest := p.latest().number
	oldest := latest - len(p.versions) + 1
	return max(1, oneOf(p.history, oldest-1, oldest, oldest+1, latest, latest+1, oldest+p.IntN(len(p.versions)+1)))
}

func (p *parameter) anyLabel() string { return oneOf(p.history, "live", "Live", "beta", "v1.0_a-b") }

var validLabel, reservedLabel = regexp.MustCompile(`^[A-Za-z._-][A-Za-z0-9._-]*$`), regexp.MustCompile(`^(?i)(aws|ssm)`)

func (p *parameter) anyLabels() (labels []string) {
	switch p.IntN(5) {
	case 0:
		return []string{p.anyLabel(), oneOf(p.history, "1st", "AWSlive", "ssm-live", "a+b")}
	case 1:
		for range oneOf(p.history, 5, 10) {
			labels = append(labels, fmt.Sprint("label-", p.next()))
		}
		return labels
	}
	return []string{p.anyLabel()}
}

func (p *parameter) label() prediction {
	if p.IntN(3) == 0 {
		return p.labelVersion(p.latest().number, false)
	}
	return p.labelVersion(p.anyNumber(), true)
}

func (p *parameter) labelVersion(number int, named bool) prediction {
	labels := p.anyLabels()
	call := prediction{op: "LabelParameterVersion", body: obj{"Name": p.name, "Labels": labels}}
	if named {
		call.body["ParameterVersion"] = number
	}
	outcome, after, invalid := "labeled", map[string]int{}, []string{}
	maps.Copy(after, p.labels)
	for _, label := range labels {
		if !validLabel.MatchString(label) || reservedLabel.MatchString(label) {
			outcome, invalid = "invalid label", append(invalid, label)
			continue
		}
		if after[label] != 0 && after[label] != number {
			outcome = "label moved"
		}
		after[label] = number
	}
	switch _, found := p.version(number); {
	case !p.exists():
		return call.fails("no parameter", noParameter)
	case !found:
		return call.fails("no version to label", noParameterVersion)
	case len(keysWith(after, number)) > maxVersionLabels:
		return call.fails("too many labels", "ParameterVersionLabelLimitExceeded")
	}
	return call.succeeds(outcome, obj{"ParameterVersion": number, "InvalidLabels": invalid}, func(obj) { p.labels = after })
}

func (p *parameter) unlabel(number int) prediction {
	removed, absent := keysWith(p.labels, number), []string{}
	if label := p.anyLabel(); p.labels[label] != number && len(removed) < maxVersionLabels {
		absent = append(absent, label)
	}
	call := prediction{op: "UnlabelParameterVersion", body: obj{"Name": p.name, "ParameterVersion": number, "Labels": slices.Concat(removed, absent)}}
	shows := obj{"RemovedLabels": removed, "InvalidLabels": absent}
	switch _, found := p.version(number); {
	case !p.exists():
		return call.fails("no parameter", noParameter)
	case !found:
		return call.fails("no version to label", noParameterVersion)
	case removed == nil:
		return call.succeeds("label not on the version", shows, nil)
	}
	return call.succeeds("unlabeled", shows, func(obj) { maps.DeleteFunc(p.labels, func(_ string, n int) bool { return n == number }) })
}

// anySelector returns a selector, the number of the version that it selects, and the outcome of reading it.
func (p *parameter) anySelector() (selector string, number int, outcome string) {
	switch p.IntN(4) {
	case 0:
		return "", p.latest().number, "latest read"
	case 1:
		label := p.anyLabel()
		return ":" + label, p.labels[label], "read by label"
	}
	number = p.anyNumber()
	return ":" + strconv.Itoa(number), number, "read by number"
}

func (p *parameter) selected(selector string, v parameterVersion) obj {
	shows := p.shows(v)
	if shows["Selector"] = nil; selector != "" {
		shows["Selector"] = selector
	}
	return shows
}

func (p *parameter) get(selector string, number int, outcome string) prediction {
	call := prediction{op: "GetParameter", body: obj{"Name": p.name + selector, "WithDecryption": true}}
	v, found := p.version(number)
	switch {
	case !p.exists():
		return call.fails("no parameter", noParameter)
	case found:
		return call.succeeds(outcome, obj{"Parameter": p.selected(selector, v)}, nil)
	case number > 0 && number < p.latest().number:
		return call.fails("evicted version", noParameterVersion)
	}
	return call.fails("no such version", noParameterVersion)
}

func (p *parameter) getMany() prediction {
	selector, number, _ := p.anySelector()
	names := []string{p.name + selector, "/missing:1", p.name + selector}
	call := prediction{op: "GetParameters", body: obj{"Names": names, "WithDecryption": true}}
	if v, found := p.version(number); found {
		return call.succeeds("batch read", obj{"Parameters": []any{p.selected(selector, v)}, "InvalidParameters": names[1:2]}, nil)
	}
	return call.succeeds("no such version", obj{"Parameters": []any{}, "InvalidParameters": names[:2]}, nil)
}

func (p *parameter) delete() prediction {
	call := prediction{op: "DeleteParameter", body: obj{"Name": p.name}}
	if !p.exists() {
		return call.fails("no parameter", noParameter)
	}
	return call.succeeds("deleted", nil, func(obj) { p.parameterState = parameterState{} })
}
