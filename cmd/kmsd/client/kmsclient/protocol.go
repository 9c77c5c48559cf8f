package kmsclient

import (
	"context"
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

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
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

// awsEndpoint returns AWS's endpoint of a regional service. It has the same domain as that of KMS, for
// which the SDK knows the partitions.
func (s service) awsEndpoint(ctx context.Context, region string) (string, error) {
	endpoint, err := kms.NewDefaultEndpointResolverV2().ResolveEndpoint(ctx, kms.EndpointParameters{Region: &region})
	if err != nil {
		return "", err
	}
	return "https://" + s.name + strings.TrimPrefix(endpoint.URI.Host, "kms"), nil
}

// Input is a request's members, by their names in AWS's API.
type Input = map[string]any

// A message is an encoded request.
type message struct {
	service
	transport.Request
}

// Encode returns the unsigned request for an action such as "kms:CreateKey".
func Encode(action string, in Input) (*transport.Request, error) {
	m, err := encode(action, in)
	if err == nil {
		m.identify()
	}
	return &m.Request, err
}

// identify adds the ID by which a service recognizes the attempts of one call.
func (m *message) identify() { m.Header.Set("Amz-Sdk-Invocation-Id", NewToken()) }

func encode(action string, in Input) (m message, err error) {
	name, operation, _ := strings.Cut(action, ":")
	i := slices.IndexFunc(services, func(s service) bool { return s.name == name })
	if i < 0 {
		return m, fmt.Errorf("%s is not an action of a known service", action)
	}
	m.service = services[i]
	m.Request = transport.Request{
		Method: http.MethodPost, Path: "/", Service: name, Effect: effectOf(action, in), Costly: isCostly(operation),
		Header: http.Header{}, Body: []byte("{}"),
	}
	if m.version != "" {
		form := url.Values{"Action": {operation}, "Version": {m.version}}
		flatten(form, "", reflect.ValueOf(in))
		m.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		m.Body = []byte(form.Encode())
		return m, nil
	}
	m.Header.Set("Content-Type", "application/x-amz-json-1.1")
	m.Header.Set("X-Amz-Target", m.targetPrefix+"."+operation)
	if in != nil {
		m.Body, err = json.Marshal(in)
	}
	return m, err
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
	if _, isRaw := out.(*json.RawMessage); isRaw && len(body) == 0 { // KMS sends no body if an operation has no output
		body = []byte("{}")
	}
	if s.version == "" {
		return json.Unmarshal(body, out)
	}
	return xml.Unmarshal(body, &struct {
		ResponseMetadata struct{}
		Result           any `xml:",any"`
	}{Result: out})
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
