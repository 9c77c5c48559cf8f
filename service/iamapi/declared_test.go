package iamapi_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire"
	iamwire "github.com/kmsd/kmsd/wire/iam"
)

func TestMain(m *testing.M) {
	code := m.Run()
	if undeclared := undeclaredCodes(); len(undeclared) > 0 {
		fmt.Println("FAIL: answers that the model does not declare:\n  " + strings.Join(undeclared, "\n  "))
		code = 1
	}
	if never := neverAnswered(); code == 0 && ranAllTests() && len(never) > 0 {
		fmt.Println("FAIL: errors that the model declares and no test was answered:\n  " + strings.Join(never, "\n  "))
		code = 1
	}
	os.Exit(code)
}

// common are the errors that every operation may answer without declaring them (AWS
// IAM: "Common errors"), under the names that the pipeline has for them.
var common = strings.Fields("AccessDeniedException KMSInternalException ServiceUnavailableException ThrottlingException UnrecognizedClientException ValidationException")

// renamed are the codes of the model that the pipeline knows under another name.
var renamed = map[string]string{"MalformedPolicyDocument": "MalformedPolicyDocumentException"}

// undocumented are codes that operations answer although the model declares them for
// other operations only.
var undocumented = map[string][]string{
	// A retry whose policy was deleted since; an access key that is not the account's.
	"NoSuchEntity": {"CreatePolicy", "GetAccessKeyLastUsed"},
}

// neverOccur lists the errors that the model declares and kmsd never returns, with the reasons. It
// covers the operations in accounted.
var neverOccur = []struct{ code, operations, why string }{
	{"ServiceFailure", "*", "AWS's common error InternalFailure stands for it"},
	{"ConcurrentModification", "CreatePolicy TagPolicy UntagPolicy", "a write under which the state changes is decided again; in the end it returns Throttling"},
	{"LimitExceeded", "DeletePolicy DeletePolicyVersion SetDefaultPolicyVersion", "they add nothing"},
	{"ConcurrentModification", `CreateOpenIDConnectProvider AddClientIDToOpenIDConnectProvider RemoveClientIDFromOpenIDConnectProvider
		UpdateOpenIDConnectProviderThumbprint TagOpenIDConnectProvider UntagOpenIDConnectProvider`, "as above"},
	{"OpenIdIdpCommunicationError", "CreateOpenIDConnectProvider", "kmsd does not ask the provider"},
	{"NoSuchEntity", "DeleteOpenIDConnectProvider", "the description says that it does not fail"},
}

// accounted are the operations of which every declared error is accounted for.
var accounted = strings.Fields(`CreatePolicy GetPolicy DeletePolicy ListPolicies CreatePolicyVersion GetPolicyVersion DeletePolicyVersion
	SetDefaultPolicyVersion ListPolicyVersions ListEntitiesForPolicy TagPolicy UntagPolicy ListPolicyTags GetAccountAuthorizationDetails
	CreateOpenIDConnectProvider GetOpenIDConnectProvider ListOpenIDConnectProviders AddClientIDToOpenIDConnectProvider RemoveClientIDFromOpenIDConnectProvider
	UpdateOpenIDConnectProviderThumbprint DeleteOpenIDConnectProvider TagOpenIDConnectProvider UntagOpenIDConnectProvider ListOpenIDConnectProviderTags`)

// declares reports whether the model declares the pipeline's code for the operation.
func declares(op wire.Operation, code string) bool {
	return slices.ContainsFunc(op.Errors, func(declared string) bool { return declared == code || renamed[declared] == code })
}

// undeclaredCodes returns the error codes that calls in this process got although the model does
// not declare them.
func undeclaredCodes() (out []string) {
	for _, op := range iamwire.Operations() {
		for _, code := range testkit.Seen(op.Name) {
			if !declares(op, code) && !slices.Contains(common, code) && !slices.Contains(undocumented[code], op.Name) {
				out = append(out, op.Name+": "+code)
			}
		}
	}
	return out
}

// neverAnswered returns the declared errors that can occur but that no call in this process got,
// and the errors in neverOccur that a call did get.
func neverAnswered() (out []string) {
	for _, name := range accounted {
		op, _ := iamwire.Lookup(name)
		answered := testkit.Seen(name)
		for _, code := range op.Errors {
			excused := slices.ContainsFunc(neverOccur, func(e struct{ code, operations, why string }) bool {
				return e.code == code && (e.operations == "*" || slices.Contains(strings.Fields(e.operations), name))
			})
			switch seen := slices.Contains(answered, code) || slices.Contains(answered, renamed[code]); {
			case !seen && !excused:
				out = append(out, name+": "+code)
			case seen && excused:
				out = append(out, name+": "+code+", which cannot occur, was answered")
			}
		}
	}
	return out
}

// ranAllTests reports whether this process runs all tests of the package.
func ranAllTests() bool {
	for _, name := range []string{"test.run", "test.skip", "test.list"} {
		if flag.Lookup(name).Value.String() != "" {
			return false
		}
	}
	return sweep.RunsLong()
}

// Every error that a listed operation is excused from is one that it declares.
func TestNeverOccur(t *testing.T) {
	t.Parallel()
	for _, e := range neverOccur {
		for name := range strings.FieldsSeq(e.operations) {
			if op, ok := iamwire.Lookup(name); name != "*" && (!ok || !slices.Contains(op.Errors, e.code)) {
				t.Errorf("%s does not declare %s", name, e.code)
			}
		}
	}
}
