package httpapi

import (
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/apis"
)

// foreignForms holds the XML before and after an error's code and message, for unsupported services
// that have their own error format. Clients of all other services read the query protocol's format
// or JSON.
var foreignForms = map[string][2]string{
	"s3":         {"<Error>", "</Error>"},
	"s3express":  {"<Error>", "</Error>"},
	"ec2":        {"<Response><Errors><Error>", "</Error></Errors></Response>"},
	"route53":    queryForm,
	"cloudfront": queryForm,
}

var queryForm = [2]string{"<ErrorResponse><Error>", "</Error></ErrorResponse>"}

// foreignService is the service that the request is signed for, if kmsd does not serve it. The
// signature is not checked: the name only decides how the refusal is worded.
func (x *exchange) foreignService() string {
	name := scopeService(x.r)
	if x.server.apis.Has(name) {
		return ""
	}
	return clip(name)
}

// foreignMessage says that a service is not served, and how to send only the served ones to kmsd.
func foreignMessage(served *apis.Catalog, service string) string {
	var names, variables []string
	for _, s := range served.Services() {
		if s.IsAWS() {
			names = append(names, s.Name)
			variables = append(variables, s.EndpointVariable())
		}
	}
	return "kmsd does not serve " + service + ", only " + enumerate(names) + ". AWS_ENDPOINT_URL applies to all services. " +
		"To send only these " + spellCount(len(names)) + " to kmsd, set " + enumerate(variables) + " instead."
}

// enumerate joins two or more words as in "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// spellCount writes a number below ten as a word, and larger ones as digits.
func spellCount(n int) string {
	words := []string{"zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"}
	if n < len(words) {
		return words[n]
	}
	return strconv.Itoa(n)
}

// refuseForeign refuses a call to a service that kmsd does not serve, in a format that the
// service's clients understand. Such calls arrive when AWS_ENDPOINT_URL is set, because it applies
// to all services.
func (x *exchange) refuseForeign(service string) {
	e := &awstypes.Error{Code: awstypes.CodeUnknownOperation, Message: foreignMessage(x.server.apis, service)}
	form, ok := foreignForms[strings.ToLower(service)]
	if !ok && mediaType(x.r.Header["Content-Type"]) == formType {
		form, ok = queryForm, true
	}
	x.observe(e.Code)
	x.w.Header()["x-amzn-ErrorType"] = []string{e.Code}
	status := awstypes.Info(e.Code).Status
	if !ok {
		x.write(status, typeJSON, jsonFailure(x.api(), e))
		return
	}
	b := wire.AppendElement([]byte(form[0]), "Code", &e.Code)
	x.write(status, typeXML, append(wire.AppendElement(b, "Message", &e.Message), form[1]...))
}
