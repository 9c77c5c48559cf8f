package accesscmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// anyKeyID finds the ID of an access key in a line.
var anyKeyID = regexp.MustCompile(`AKIA[A-Z0-9]{16}`)

const (
	// secretLength is that of a real secret access key. A placeholder could match any line.
	secretLength = 40
	useNewKey    = "use the values of " + accessKeyID + " and " + secretAccessKey + " in place of that key's ID and secret"
)

// oldKeyWarnings names the lines that still have an earlier access key. It also names the added standard variables,
// which such an application probably leaves to its other AWS clients.
func (f *envFile) oldKeyWarnings() (list []string) {
	var inComments, unknown []string
	for i, line := range f.written {
		switch old := f.oldKeyIn(line); {
		case old != "" && isComment(line):
			inComments = append(inComments, fmt.Sprintf("the comment in line %d has %s", i+1, old))
		case old != "":
			list = append(list, fmt.Sprintf("line %d still has %s. Before you restart the application, %s", i+1, old, useNewKey))
		case f.mayBeOldKey(line):
			unknown = append(unknown, fmt.Sprintf("line %d has another access key. If the application calls kmsd with it, %s", i+1, useNewKey))
		}
	}
	if len(list) == 0 {
		list = unknown
	}
	if added := f.addedAWSVariables(); len(list) > 0 && len(added) > 0 {
		list = append(list, fmt.Sprintf("the application's other AWS clients would use the added %s: "+
			"if it has any, remove those lines afterward", strings.Join(added, ", ")))
	}
	return append(list, inComments...)
}

// oldKeyIn describes the part of an earlier access key that a line has, or returns "".
func (f *envFile) oldKeyIn(line string) string {
	for _, id := range anyKeyID.FindAllString(line, -1) {
		if slices.Contains(f.oldKeys, id) {
			return "the old access key " + id
		}
	}
	if secret := f.value(secretAccessKey); len(secret) == secretLength && strings.Contains(line, secret) {
		return "the old secret access key"
	}
	return ""
}

// mayBeOldKey reports whether a line may have an earlier access key of the application that the tags no longer name.
// That is likely only if the application has had a key, and the file had none under the standard name.
func (f *envFile) mayBeOldKey(line string) bool {
	id := anyKeyID.FindString(line)
	isOther := id != "" && id != f.written.value(accessKeyID) && !isComment(line)
	return isOther && !f.has(accessKeyID) && slices.ContainsFunc(f.oldKeys, anyKeyID.MatchString)
}

// isComment reports whether a line has nothing but a comment, besides the new access key's ID.
func isComment(line string) bool {
	if parts := assignment.FindStringSubmatch(line); parts != nil {
		return parts[2] == accessKeyID
	}
	return strings.HasPrefix(strings.TrimLeft(line, "\ufeff \t"), "#")
}

func (f *envFile) addedAWSVariables() (names []string) {
	for _, name := range append([]string{accessKeyID, secretAccessKey, endpointURL, caBundle}, regionVariables...) {
		if !f.has(name) && f.written.has(name) {
			names = append(names, name)
		}
	}
	return names
}
