package iam

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
	"github.com/kmsd/kmsd/internal/text/textfile"
)

// A Fault describes why a policy is rejected, and where in its text the problem is.
type Fault struct {
	// Refusal is the error that clients receive.
	Refusal *awstypes.Error
	// Offset is where the fault begins, in bytes.
	Offset int
	// Element is the path to the fault, such as Statement[1].Condition.StringEquals, with
	// statements counted from 0. It is empty if the text is not JSON.
	Element string
	// Reason adds detail to Refusal, and is empty if there is none.
	Reason string
}

// Diagnose returns the first fault of a policy that is about to be stored, or nil if it is valid.
// It relies only on the parser: it inserts each part of the rejected policy into a valid policy,
// until the parser rejects that with the same error. This takes many parses, so a server must treat
// it as slow work. Their total size is bounded: beyond that, the fault's position is less precise.
func Diagnose(text string, kind Kind) *Fault {
	refusal := refused(text, kind)
	if refusal == nil {
		return nil
	}
	f := &Fault{Refusal: refusal}
	if offset, found := textfile.JSONError(text); found {
		f.Offset = offset
		return f
	}
	newDiagnosis(text, kind, refusal).document(value{text, 0}, f)
	return f
}

// refused returns the error for a policy, or nil if it is valid.
func refused(text string, kind Kind) *awstypes.Error {
	_, err := ParseNew(text, kind)
	if err == nil {
		return nil
	}
	e, _ := awstypes.AsError(err)
	return e
}

// value is the source text of a JSON value, with its offset.
type value struct {
	text string
	at   int
}

// part is an element of a list, or a named member of an object.
type part struct {
	name string // empty in a list
	at   int    // of the name, or of the value in a list
	value
}

// parts returns the members of an object or the elements of a list, and nil for other values.
func (v value) parts() (out []part, isList bool) {
	for p := range jsonobject.Parts(v.text) {
		out = append(out, part{p.Name, v.at + p.At, value{p.Value, v.at + p.ValueAt}})
	}
	return out, strings.HasPrefix(strings.TrimSpace(v.text), "[")
}

type diagnosis struct {
	kind    Kind
	refusal *awstypes.Error
	version string // as JSON
	// left is how many more bytes may be parsed. Each trial repeats the names around its part, so
	// without a limit, long names and many parts would multiply.
	left int
}

// maxFaultDepth is how far a fault can lie inside an element: an operator, a condition key and a value.
const maxFaultDepth = 3

func newDiagnosis(text string, kind Kind, refusal *awstypes.Error) *diagnosis {
	return &diagnosis{kind: kind, refusal: refusal, version: strconv.Quote(version2012), left: 64<<10 + 32*len(text)}
}

// same reports whether a policy is rejected with the same message. It reports false once the
// limit is reached.
func (d *diagnosis) same(text string) bool {
	if d.left -= len(text); d.left < 0 {
		return false
	}
	e := refused(text, d.kind)
	return e != nil && e.Message == d.refusal.Message
}

// validStatement holds the elements of a valid statement for each kind of policy.
var validStatement = map[Kind][]part{
	KeyPolicy: {
		{name: "Effect", text: `"Allow"`},
		{name: "Principal", text: `{"AWS":"*"}`},
		{name: "Action", text: `"kms:*"`},
		{name: "Resource", text: `"*"`},
	},
	IdentityPolicy: {
		{name: "Effect", text: `"Allow"`},
		{name: "Action", text: `"kms:*"`},
		{name: "Resource", text: `"*"`},
	},
	ResourcePolicy: {
		{name: "Effect", text: `"Allow"`},
		{name: "Principal", text: `{"AWS":"*"}`},
		{name: "Action", text: `"*"`},
		{name: "Resource", text: `"*"`},
	},
	TrustPolicy: {
		{name: "Effect", text: `"Allow"`},
		{name: "Principal", text: `{"AWS":"*"}`},
		{name: "Action", text: `"sts:AssumeRole"`},
	},
}

// asObject writes parts as an object.
func asObject(parts []part) string {
	members := make([]string, len(parts))
	for i, p := range parts {
		name, _ := json.Marshal(p.name) // cannot fail for a string
		members[i] = string(name) + ":" + p.text
	}
	return "{" + strings.Join(members, ",") + "}"
}

// around returns a policy of one statement.
func (d *diagnosis) around(statement string) string {
	return `{"Version":` + d.version + `,"Statement":[` + statement + `]}`
}

// with returns a valid policy in which one element of the statement is replaced by the given one.
func (d *diagnosis) with(name, text string) string {
	plain := strings.TrimPrefix(name, "Not")
	others := slices.DeleteFunc(slices.Clone(validStatement[d.kind]), func(p part) bool { return p.name == plain })
	return d.around(asObject(append(others, part{name: name, text: text})))
}

// document checks the top-level elements, and then the statements.
func (d *diagnosis) document(v value, f *Fault) {
	top, isList := v.parts()
	if top == nil || isList {
		f.Reason = "a policy must be a JSON object, which begins with {"
		return
	}
	if findDuplicate(top, f, "") {
		return
	}
	var statements *part
	for i, p := range top {
		if p.name == "Statement" {
			statements = &top[i]
			continue
		}
		if d.same(asObject([]part{p, {name: "Statement", text: asObject(validStatement[d.kind])}})) {
			f.Offset, f.Element, f.Reason = p.at, p.name, reason(p.name, documentElements)
			return
		}
		if p.name == "Version" {
			d.version = p.text
		}
	}
	if statements == nil {
		f.Reason = "the element Statement is missing"
		return
	}
	f.Offset, f.Element = statements.at, "Statement"
	list, isList := statements.parts()
	if !isList {
		list = []part{{at: statements.value.at, value: statements.value}}
	}
	for i, s := range list {
		if d.left < 0 {
			return
		}
		if d.same(d.around(s.text)) {
			f.Offset, f.Element = s.at, "Statement["+strconv.Itoa(i)+"]"
			d.statement(s.value, f)
			return
		}
	}
}

// statement checks the elements of a statement, and then looks for a missing one.
func (d *diagnosis) statement(v value, f *Fault) {
	elements, isList := v.parts()
	if isList || elements == nil && !strings.HasPrefix(v.text, "{") {
		f.Reason = "a statement must be an object"
		return
	}
	if findDuplicate(elements, f, f.Element+".") {
		return
	}
	for _, e := range elements {
		if d.same(d.with(e.name, e.text)) {
			f.Offset, f.Element, f.Reason = e.at, f.Element+"."+e.name, reason(e.name, statementElements)
			d.narrow(e.value, f, maxFaultDepth, func(text string) string { return d.with(e.name, text) })
			if d.kind == TrustPolicy && strings.HasSuffix(e.name, "Principal") {
				f.Reason = strings.Replace(f.Reason, `"*", or `, "", 1) // a trust policy takes no bare "*"
			}
			if e.name == "Condition" {
				explainConditionValue(e.value, f)
			}
			return
		}
	}
	for _, need := range validStatement[d.kind] {
		if !slices.ContainsFunc(elements, func(e part) bool { return strings.TrimPrefix(e.name, "Not") == need.name }) {
			f.Reason = "the element " + need.name + " is missing"
			return
		}
	}
	for _, name := range []string{"Principal", "Action", "Resource"} {
		i := slices.IndexFunc(elements, func(e part) bool { return e.name == "Not"+name })
		if i >= 0 && slices.ContainsFunc(elements, func(e part) bool { return e.name == name }) {
			f.Offset, f.Element, f.Reason = elements[i].at, f.Element+".Not"+name, "a statement can have "+name+" or Not"+name+", not both"
			return
		}
	}
}

// narrow finds the innermost part of a value that is enough to cause the error.
func (d *diagnosis) narrow(v value, f *Fault, depth int, put func(text string) string) {
	parts, isList := v.parts()
	for i, p := range parts {
		if depth == 0 || d.left < 0 {
			return
		}
		inside := func(text string) string { return put(text) }
		element := "[" + strconv.Itoa(i) + "]"
		if !isList {
			inside = func(text string) string { return put(asObject([]part{{name: p.name, text: text}})) }
			element = "." + p.name
		}
		if d.same(inside(p.text)) {
			f.Offset, f.Element = p.at, f.Element+element
			d.narrow(p.value, f, depth-1, inside)
			return
		}
	}
}

// findDuplicate reports whether a name appears twice in an object, and if so describes it in f.
func findDuplicate(parts []part, f *Fault, path string) bool {
	for i, p := range parts {
		if slices.ContainsFunc(parts[:i], func(other part) bool { return other.name == p.name }) {
			f.Offset, f.Element, f.Reason = p.at, path+p.name, "it appears twice"
			return true
		}
	}
	return false
}

// The valid forms of each element (AWS: "Grammar of the IAM JSON policy language").
var (
	documentElements  = map[string]string{"Version": `it must be "2012-10-17" or "2008-10-17"`, "Id": "it must be a string"}
	statementElements = map[string]string{
		"Sid": "", "Effect": `it must be "Allow" or "Deny"`,
		"Principal":    `it must be "*", or an object such as {"AWS": "123456789012"}`,
		"NotPrincipal": `it must be "*", or an object such as {"AWS": "123456789012"}`,
		"Action":       "it must be a string or a list of strings", "NotAction": "it must be a string or a list of strings",
		"Resource": "it must be a string or a list of strings", "NotResource": "it must be a string or a list of strings",
		"Condition": `it must be an object such as {"StringEquals": {"aws:PrincipalTag/team": "red"}}, with values that are valid for the operator`,
	}
)

func reason(name string, elements map[string]string) string {
	if text, known := elements[name]; known {
		return text
	}
	for known := range elements {
		if strings.EqualFold(known, name) || strings.EqualFold(known+"s", name) {
			return "there is no such element: the correct name is " + known
		}
	}
	return "there is no such element"
}
