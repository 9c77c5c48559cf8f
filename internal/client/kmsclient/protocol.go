package kmsclient

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// A service has a target prefix if it uses AWS's JSON protocol, or a version if it uses the query protocol.
type service struct {
	name, id              string // in signatures, and in AWS_ENDPOINT_URL_…
	targetPrefix, version string
	storesValues          bool
}

var services = []service{
	{name: "kms", id: "KMS", targetPrefix: "TrentService"},
	{name: "secretsmanager", id: "SECRETS_MANAGER", targetPrefix: "secretsmanager", storesValues: true},
	{name: "ssm", id: "SSM", targetPrefix: "AmazonSSM", storesValues: true},
	{name: "cloudtrail", id: "CLOUDTRAIL", targetPrefix: "CloudTrail_20131101"},
	{name: "iam", id: "IAM", version: "2010-05-08"},
	{name: "sts", id: "STS", version: "2011-06-15"},
}

// awsEndpoint returns AWS's endpoint of a regional service.
func (s service) awsEndpoint(region string) string {
	endpoint := "https://" + s.name + "." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		endpoint += ".cn"
	}
	return endpoint
}

// Input is a request's members, by their names in AWS's API.
type Input = map[string]any

// A message is an encoded request.
type message struct {
	service
	method string // POST if empty
	path   string
	header http.Header
	body   []byte
	write  bool
}

func encode(action string, in Input) (m message, err error) {
	name, operation, _ := strings.Cut(action, ":")
	i := slices.IndexFunc(services, func(s service) bool { return s.name == name })
	if i < 0 {
		return m, fmt.Errorf("%s is not an action of a known service", action)
	}
	m = message{service: services[i], path: "/", body: []byte("{}"), write: isWrite(operation)}
	if m.version != "" {
		form := url.Values{"Action": {operation}, "Version": {m.version}}
		flatten(form, "", reflect.ValueOf(in))
		m.header, m.body = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, []byte(form.Encode())
		return m, nil
	}
	m.header = http.Header{"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {m.targetPrefix + "." + operation}}
	if in != nil {
		m.body, err = json.Marshal(in)
	}
	return m, err
}

func isWrite(operation string) bool {
	reads := []string{"Get", "BatchGet", "List", "Describe", "Lookup", "Simulate", "Encrypt", "Decrypt", "Generate", "Sign", "Verify"}
	return !slices.ContainsFunc(reads, func(verb string) bool { return strings.HasPrefix(operation, verb) })
}

// flatten adds a value to a request of the query protocol.
func flatten(form url.Values, name string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Invalid:
	case reflect.Interface, reflect.Pointer:
		flatten(form, name, v.Elem())
	case reflect.Map:
		for member, value := range v.Seq2() {
			flatten(form, strings.TrimPrefix(name+"."+member.String(), "."), value)
		}
	case reflect.Slice:
		for i := range v.Len() {
			flatten(form, fmt.Sprint(name, ".member.", i+1), v.Index(i))
		}
	default:
		form.Set(name, fmt.Sprint(v))
	}
}

// decode reads a successful response.
func (s service) decode(body []byte, out any) error {
	if s.version == "" {
		return json.Unmarshal(body, out)
	}
	return xml.Unmarshal(body, &struct {
		ResponseMetadata struct{}
		Result           any `xml:",any"`
	}{Result: out})
}

// refusal returns the error that the SDK would return for a response.
func refusal(response *http.Response, body []byte) error {
	var e struct {
		Code    string `json:"__type" xml:"Error>Code"`
		Message string `xml:"Error>Message"`
	}
	if json.Unmarshal(body, &e) != nil {
		_ = xml.Unmarshal(body, &e) // a proxy's page has no code
	}
	code := cmp.Or(e.Code[strings.LastIndex(e.Code, "#")+1:], "UnknownError")
	return &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: response}, Err: &smithy.GenericAPIError{Code: code, Message: e.Message}}
}

// Time is a time in a response. It is encoded as RFC 3339.
type Time struct{ time.Time }

// UnmarshalJSON accepts seconds since 1970, or RFC 3339.
func (t *Time) UnmarshalJSON(text []byte) error {
	var seconds *float64
	if json.Unmarshal(text, &seconds) != nil || seconds == nil {
		return t.Time.UnmarshalJSON(text)
	}
	t.Time = time.UnixMilli(int64(math.Round(*seconds * 1000))).UTC()
	return nil
}

// String returns a table's cell.
func (t Time) String() string {
	if t.IsZero() {
		return "-"
	}
	return t.Format(time.RFC3339)
}
