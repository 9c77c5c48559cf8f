package encryptcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/jsonobject"
)

// checkMembers refuses a request of which the server would ignore a part, or in which a member has the wrong
// type. text must be a JSON object. Errors quote no value.
func (op apiOperation) checkMembers(text string) error {
	request, _ := jsonobject.Parse(text)
	return checkObject(op.Name, request.Members, reflect.TypeOf(op.New()).Elem())
}

// checkObject checks the members of a structure or a map. path names it in errors.
func checkObject(path string, members []jsonobject.Member, shape reflect.Type) error {
	seen := map[string]bool{}
	for _, member := range members {
		if seen[member.Name] {
			return cli.Usagef("%s has %+.64q twice, and only the last would count", path, member.Name)
		}
		seen[member.Name] = true
		if err := checkMember(path, member, shape); err != nil {
			return err
		}
	}
	return nil
}

func checkMember(path string, member jsonobject.Member, parent reflect.Type) error {
	if parent.Kind() == reflect.Map {
		if found := typeOfJSON(member.Value); found == jsonNumber || found == jsonBoolean {
			return nil // the server takes them as strings
		}
		return checkValue(fmt.Sprintf("%s[%+.64q]", path, member.Name), member.Value, parent.Elem())
	}
	field, isKnown := parent.FieldByName(member.Name)
	if !isKnown {
		return unknownMember(path, member.Name, parent)
	}
	return checkValue(path+"."+member.Name, member.Value, field.Type)
}

// checkValue compares valid JSON text with a wire type. Ranges and formats are left to the server.
func checkValue(path, text string, shape reflect.Type) error {
	if text == "null" {
		return nil
	}
	if shape.Kind() == reflect.Pointer {
		shape = shape.Elem()
	}
	found := typeOfJSON(text)
	wanted, detail := typeOfShape(shape)
	if found != wanted {
		return cli.Usagef("%s must be %s%s, not %s", path, wanted, detail, found)
	}
	switch found {
	case jsonObject:
		object, _ := jsonobject.Parse(text)
		return checkObject(path, object.Members, shape)
	case jsonList:
		var items []json.RawMessage
		_ = json.Unmarshal([]byte(text), &items) // the text is a valid list
		for i, item := range items {
			if err := checkValue(fmt.Sprintf("%s[%d]", path, i), string(item), shape.Elem()); err != nil {
				return err
			}
		}
	}
	return nil
}

func unknownMember(path, name string, shape reflect.Type) error {
	var problem strings.Builder
	fmt.Fprintf(&problem, "%s has no member %+.64q", path, name)
	var valid []string
	for field := range shape.Fields() {
		valid = append(valid, field.Name)
		if strings.EqualFold(field.Name, name) {
			problem.WriteString(": write it as " + field.Name)
		}
	}
	return cli.Usagef("%s\nValid members: %s", problem.String(), cmp.Or(strings.Join(valid, ", "), "none"))
}

// The types of JSON, as errors name them.
const (
	jsonObject  = "an object"
	jsonList    = "a list"
	jsonString  = "a string"
	jsonNumber  = "a number"
	jsonBoolean = "a boolean"
	jsonNull    = "null"
)

func typeOfJSON(text string) string {
	switch text[0] {
	case '{':
		return jsonObject
	case '[':
		return jsonList
	case '"':
		return jsonString
	case 't', 'f':
		return jsonBoolean
	case 'n':
		return jsonNull
	}
	return jsonNumber
}

// typeOfShape returns the JSON type of a wire type, and any words that describe its encoding.
func typeOfShape(shape reflect.Type) (jsonType, detail string) {
	switch kind := shape.Kind(); {
	case shape == reflect.TypeFor[time.Time]():
		return jsonNumber, " of seconds since 1970"
	case kind == reflect.Struct, kind == reflect.Map:
		return jsonObject, ""
	case kind == reflect.Slice && shape.Elem().Kind() == reflect.Uint8:
		return jsonString, " in base64"
	case kind == reflect.Slice:
		return jsonList, ""
	case kind == reflect.String:
		return jsonString, ""
	case kind == reflect.Bool:
		return jsonBoolean, ""
	}
	return jsonNumber, ""
}
