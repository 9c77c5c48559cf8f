package kmipapi_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"
)

// A replay sends the requests of OASIS's test cases, and compares the responses item by item. It accepts
// only the differences that serverChooses and compareFields describe.
type replay struct {
	*client
	// values has what the server returned in place of a variable, or of a random value in the test case.
	values map[string]string
	// generated has the IDs of the objects whose value the server chose.
	generated map[string]bool
	usesOAEP  bool

	// These describe the current batch item.
	request     ttlv.Value
	operation   kmip.Operation
	randomValue bool
}

var (
	messagePattern  = regexp.MustCompile(`(?s)<(Request|Response)Message>.*?</(Request|Response)Message>`)
	commentPattern  = regexp.MustCompile(`(?s)<!--.*?-->`)
	nowPattern      = regexp.MustCompile(`"\$NOW([-+]\d+)?"`)
	valuePattern    = regexp.MustCompile(`"(\$\w+|[0-9a-fA-F]{16,})"`)
	repeatedSpacing = regexp.MustCompile(`\s+`)
)

// unknown starts the stand-in for a variable that has no value yet. It is valid as text and as bytes.
const unknown = "feedc0de"

// run returns the first difference.
func (r *replay) run(file []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the library cannot load the case: %v", p)
		}
	}()
	text := repeatedSpacing.ReplaceAllString(commentPattern.ReplaceAllString(string(file), ""), " ")
	r.usesOAEP = strings.Contains(text, `"OAEP"`)
	messages := messagePattern.FindAllString(text, -1)
	if len(messages) == 0 || len(messages)%2 != 0 {
		return fmt.Errorf("%d messages", len(messages))
	}
	for i := 0; i < len(messages); i += 2 {
		if err := r.exchange(messages[i], messages[i+1]); err != nil {
			return fmt.Errorf("request %d: %w", i/2, err)
		}
	}
	return nil
}

func (r *replay) exchange(requestXML, responseXML string) error {
	request, err := r.encode(requestXML, new(kmip.RequestMessage))
	if err != nil {
		return err
	}
	want, err := r.encode(responseXML, new(kmip.ResponseMessage))
	if err != nil {
		return err
	}
	got, _ := r.handler.Handle(r.t.Context(), r.peer, request)
	requests, gotItems, wantItems := fields(tree(request)), fields(tree(got)), fields(tree(want))
	if len(gotItems) != len(wantItems) {
		return fmt.Errorf("got %d batch items, want %d: %s", len(gotItems)-1, len(wantItems)-1, compact(tree(got)))
	}
	for i := range wantItems {
		r.begin(requests[i], gotItems[i])
		if err := r.compare(gotItems[i], wantItems[i], ""); err != nil {
			message, _ := find(gotItems[i], kmip.TagResultMessage).(string)
			return fmt.Errorf("%s: %w (%s)", ttlv.EnumStr(r.operation), err, message)
		}
	}
	return nil
}

// encode converts a message to TTLV, with the values that are known so far.
func (r *replay) encode(text string, message any) ([]byte, error) {
	text = nowPattern.ReplaceAllStringFunc(text, func(variable string) string {
		seconds, _ := strconv.Atoi(strings.Trim(variable, `"$NOW`))
		return strconv.Quote(r.Now().Add(time.Duration(seconds) * time.Second).Format(time.RFC3339))
	})
	text = valuePattern.ReplaceAllStringFunc(text, func(quoted string) string {
		key := strings.ToLower(strings.Trim(quoted, `"`))
		if key[0] == '$' {
			key = unknown + hex.EncodeToString([]byte(key))
			quoted = strconv.Quote(key)
		}
		if value, known := r.values[key]; known {
			return strconv.Quote(value)
		}
		return quoted
	})
	if err := ttlv.UnmarshalXML([]byte(text), message); err != nil {
		return nil, fmt.Errorf("the library cannot load the case: %w", err)
	}
	return ttlv.MarshalTTLV(message), nil
}

func (r *replay) begin(request, got ttlv.Value) {
	code, _ := find(request, kmip.TagOperation).(ttlv.Enum)
	r.request, r.operation = request, kmip.Operation(code)
	for _, tag := range []int{kmip.TagUniqueIdentifier, kmip.TagPrivateKeyUniqueIdentifier, kmip.TagPublicKeyUniqueIdentifier} {
		if id, ok := find(got, tag).(string); ok && (r.operation == kmip.OperationCreate || r.operation == kmip.OperationCreateKeyPair) {
			r.generated[id] = true
		}
	}
	id, _ := find(got, kmip.TagUniqueIdentifier).(string)
	iv := find(got, kmip.TagIVCounterNonce)
	if iv != nil { // CS-BC-M-13 uses these variables without having them in a response
		r.values[unknown+hex.EncodeToString([]byte("$data_0"))] = text(find(got, kmip.TagData))
		r.values[unknown+hex.EncodeToString([]byte("$iv_counter_nonce"))] = text(iv)
	}
	r.randomValue = r.generated[id] || iv != nil || r.usesOAEP && r.operation == kmip.OperationEncrypt
}

// serverChooses are the fields and attributes whose values are not compared.
var serverChooses = []string{"TimeStamp", "VendorIdentification", "ServerInformation", "Lease Time", "Random Number Generator"}

// serverDates are the attributes for which older cases have the time of their recording instead of $NOW.
var serverDates = []string{"Initial Date", "Last Change Date", "Activation Date", "Destroy Date", "Original Creation Date"}

// compare compares two items. attribute is the name of the attribute that they belong to.
func (r *replay) compare(got, want ttlv.Value, attribute string) error {
	gotText, wantText := text(got.Value), text(want.Value)
	_, isBytes := want.Value.([]byte)
	switch {
	case got.Tag != want.Tag || fmt.Sprintf("%T", got.Value) != fmt.Sprintf("%T", want.Value):
	case slices.Contains(serverChooses, ttlv.TagString(want.Tag)) || slices.Contains(serverChooses, attribute) && want.Tag == kmip.TagAttributeValue:
		return nil
	case slices.Contains(serverDates, attribute) && gotText == text(time.Unix(r.Now().Unix(), 0)) && wantText < "2020":
		return nil
	case fields(want) != nil || fields(got) != nil:
		return r.compareFields(got, want)
	case strings.HasPrefix(wantText, unknown) && r.values[wantText] == "":
		r.values[wantText] = gotText
		return nil
	case gotText == wantText || gotText == r.values[wantText]:
		return nil
	case isBytes && r.randomValue && r.values[wantText] == "" && want.Tag != kmip.TagUniqueBatchItemID && sameSize(got, want):
		r.values[wantText], r.values[gotText] = gotText, gotText
		return nil
	}
	return fmt.Errorf("got %s %s %.80s, want %s %.80s", attribute, ttlv.TagString(got.Tag), gotText, ttlv.TagString(want.Tag), wantText)
}

// sameSize allows for the few bytes by which the DER of RSA keys varies.
func sameSize(got, want ttlv.Value) bool {
	a, b := len(got.Value.([]byte)), len(want.Value.([]byte))
	return a == b || b > 1000 && max(a-b, b-a) < 8
}

// compareFields ignores messages and the server's correlation value. Where a request asks for all
// attributes, their order is free and there may be more. Query and Discover Versions list what the
// server has, and must list it under the same tags.
func (r *replay) compareFields(got, want ttlv.Value) error {
	ignored := func(v ttlv.Value) bool {
		return v.Tag == kmip.TagResultMessage || v.Tag == kmip.TagServerCorrelationValue
	}
	gotFields, wantFields := slices.DeleteFunc(slices.Clone(fields(got)), ignored), slices.DeleteFunc(slices.Clone(fields(want)), ignored)
	attribute, _ := find(want, kmip.TagAttributeName).(string)
	payload := want.Tag == kmip.TagResponsePayload
	switch {
	case payload && r.operation == kmip.OperationQuery:
		return sameTags(gotFields, wantFields)
	case payload && r.operation == kmip.OperationDiscoverVersions && find(find(r.request, kmip.TagRequestPayload), kmip.TagProtocolVersion) == nil:
		return r.contains(gotFields, wantFields)
	case payload && (r.operation == kmip.OperationGetAttributeList || r.operation == kmip.OperationGetAttributes && find(r.request, kmip.TagAttributeName) == nil):
		return r.contains(gotFields, wantFields)
	case len(gotFields) != len(wantFields):
		return fmt.Errorf("got %.600s, want %.600s", compact(got), compact(want))
	}
	for i := range wantFields {
		if err := r.compare(gotFields[i], wantFields[i], attribute); err != nil {
			return err
		}
	}
	return nil
}

func (r *replay) contains(got, want []ttlv.Value) error {
	for _, w := range want {
		if !slices.ContainsFunc(got, func(g ttlv.Value) bool { return r.compare(g, w, "") == nil }) {
			return fmt.Errorf("missing: %s", compact(w))
		}
	}
	return nil
}

func sameTags(got, want []ttlv.Value) error {
	for _, w := range want {
		if !slices.ContainsFunc(got, func(g ttlv.Value) bool { return g.Tag == w.Tag }) {
			return fmt.Errorf("missing: %s", ttlv.TagString(w.Tag))
		}
	}
	return nil
}

func tree(encoded []byte) (v ttlv.Value) {
	if err := ttlv.UnmarshalTTLV(encoded, &v); err != nil {
		panic(err)
	}
	return v
}

func fields(v ttlv.Value) []ttlv.Value {
	s, _ := v.Value.(ttlv.Struct)
	return s
}

// find returns the value of the first item with a tag, at any depth of an item or a structure.
func find(in any, tag int) any {
	if v, ok := in.(ttlv.Value); ok {
		in = v.Value
	}
	s, _ := in.(ttlv.Struct)
	for _, field := range s {
		if field.Tag == tag {
			return field.Value
		}
		if found := find(field, tag); found != nil {
			return found
		}
	}
	return nil
}

func text(value any) string {
	switch v := value.(type) {
	case []byte:
		return hex.EncodeToString(v)
	case ttlv.Struct:
		return ""
	}
	return fmt.Sprint(value)
}

func compact(v ttlv.Value) []byte { return bytes.Join(bytes.Fields(ttlv.MarshalText(v)), []byte(" ")) }
