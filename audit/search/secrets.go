package search

import (
	"bytes"
	"slices"
)

// The event sources of Secrets Manager and Parameter Store.
const (
	SourceSecrets    = "secretsmanager.amazonaws.com"
	SourceParameters = "ssm.amazonaws.com"
)

const (
	typeSecret    = "AWS::SecretsManager::Secret"
	typeParameter = "AWS::SSM::Parameter"
)

// secretSuffixSize is the length of the hyphen and the random characters that end a secret's ARN.
const secretSuffixSize = 7

// ValueName returns the name of a secret or a parameter, as its users write it, or nil for a resource
// of another type. The name of a parameter has a leading slash.
func (t ResourceRef) ValueName() []byte {
	switch string(t.Type) {
	case typeSecret:
		if _, name, _ := bytes.Cut(t.Name, []byte(":secret:")); len(name) > secretSuffixSize {
			return name[:len(name)-secretSuffixSize]
		}
	case typeParameter:
		_, name, _ := bytes.Cut(t.Name, []byte(":parameter"))
		return name
	}
	return nil
}

// suffixedName returns a secret's name with the suffix of its ARN, or nil for any other ARN.
func suffixedName(arn []byte) []byte {
	_, name, _ := bytes.Cut(arn, []byte(":secret:"))
	return name
}

// withUnsuffixed adds the plain name for each name that may have the suffix of an ARN, which the index lacks.
func withUnsuffixed(names []string) []string {
	all := slices.Clone(names)
	for _, name := range names {
		if end := len(name) - secretSuffixSize; end > 0 && name[end] == '-' {
			all = append(all, name[:end])
		}
	}
	return all
}

// eachShortName yields the names other than its ARN by which a resource is found.
func (t ResourceRef) eachShortName(yield func([]byte)) {
	name := t.ValueName()
	if len(name) == 0 {
		yield(shortName(t.Name))
		return
	}
	yield(name)
	if string(t.Type) == typeParameter && bytes.LastIndexByte(name, '/') == 0 {
		yield(name[1:]) // x and /x are the same parameter
	}
}

// eachRequestedValue yields the secrets, parameters and paths that a request names. It finds the calls
// whose record does not list them, because they are missing or belong to another account.
func (e *Event) eachRequestedValue(yield func([]byte)) {
	if string(e.Source) != SourceSecrets && string(e.Source) != SourceParameters {
		return
	}
	s := scanner{rest: e.Parameters, text: &e.text}
	s.enter('{')
	for s.member() {
		switch string(s.name) {
		case "secretId", "name", "path":
			if len(e.Resources) == 0 {
				yield(s.string())
				continue
			}
		case "names":
			s.enter('[')
			for s.element() {
				yield(s.string())
			}
			continue
		}
		s.value()
	}
}
