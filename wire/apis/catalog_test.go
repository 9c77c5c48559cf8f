package apis_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/apis"
)

func TestDescriptionsAreComplete(t *testing.T) {
	t.Parallel()
	for _, s := range apis.Served.Services() {
		isAWS, isJSON, isQuery := s.IsAWS(), s.Protocol == apis.JSON, s.Protocol == apis.Query
		for rule, holds := range map[string]bool{
			"needs a name and a title":                       s.Name != "" && s.Title != "",
			"needs an ID and operations, if it is AWS's":     isAWS == (s.ID != "") && isAWS == (len(s.Operations) > 0),
			"needs target prefixes with JSON, and only then": isJSON == (len(s.TargetPrefixes) > 0),
			"needs a version with Query, and only then":      isQuery == (s.Version != ""),
			"needs a namespace with Query, and only then":    isQuery == (s.XMLNamespace != ""),
		} {
			if !holds {
				t.Errorf("%s %s", s.Name, rule)
			}
		}
	}
}

func TestDescriptionsReferToNamesThatExist(t *testing.T) {
	t.Parallel()
	for _, s := range apis.Served.Services() {
		for _, name := range slices.Concat(s.FastPath, s.NotActions) {
			if !slices.ContainsFunc(s.Operations, func(op wire.Operation) bool { return op.Name == name }) {
				t.Errorf("%s has no operation %s", s.Name, name)
			}
		}
		for _, key := range s.MultivaluedKeys {
			if !slices.Contains(s.ConditionKeys, key) {
				t.Errorf("%s has no condition key %s", s.Name, key)
			}
		}
		for from, to := range s.RenamedErrors {
			_, own := s.Errors[to]
			if !slices.Contains(awstypes.Codes(), from) || !own && !slices.Contains(awstypes.Codes(), to) {
				t.Errorf("%s renames %s to %s, but one of them is not described", s.Name, from, to)
			}
		}
	}
}

// A code that a description lacks would be sent with HTTP status 500.
func TestErrorsOfTheModelsAreDescribed(t *testing.T) {
	t.Parallel()
	for s, internal := range map[*apis.Service]string{apis.SecretsManager: "InternalServiceError", apis.SSM: "InternalServerError"} {
		for _, op := range s.Operations {
			for _, code := range op.Errors {
				if status := s.ErrorInfo(code).Status; (status == http.StatusBadRequest) == (code == internal) {
					t.Errorf("%s %s: %s has the status %d", s.Name, op.Name, code, status)
				}
			}
		}
	}
}

func TestBodyLimitsAreNotNegative(t *testing.T) {
	t.Parallel()
	for _, s := range apis.Served.Services() {
		for _, op := range s.Operations {
			if op.MaxBody < 0 {
				t.Errorf("%s %s: MaxBody is %d", s.Name, op.Name, op.MaxBody)
			}
		}
	}
}

// An OpenID Connect provider whose host is named like a service must not be able to supply that
// service's condition keys as claims.
func TestConditionKeyPrefixesAreReserved(t *testing.T) {
	t.Parallel()
	for _, s := range apis.Served.Services() {
		if len(s.ConditionKeys) > 0 && !awstypes.IsServicePrefix(s.Name) {
			t.Errorf("%s has condition keys: add it to kms.IsServicePrefix", s.Name)
		}
	}
}

func TestSplitTarget(t *testing.T) {
	t.Parallel()
	for target, want := range map[string]*apis.Service{
		"TrentService.Encrypt":             apis.KMS,
		"CloudTrail_20131101.LookupEvents": apis.CloudTrail,
		"com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101.LookupEvents": apis.CloudTrail,
		"TrentService": nil, "trentservice.Encrypt": nil, "TrentService.x.Encrypt": nil, ".Encrypt": nil, "": nil,
	} {
		got, operation := apis.Served.SplitTarget(target)
		if got != want || got != nil && !strings.HasSuffix(target, "."+operation) {
			t.Errorf("%q: got operation %q of the wrong service", target, operation)
		}
	}
}

func TestConflictingDescriptionsPanic(t *testing.T) {
	t.Parallel()
	for _, second := range []*apis.Service{{Name: "kms"}, {Name: "other", TargetPrefixes: []string{"TrentService"}}} {
		t.Run(second.Name, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("NewCatalog accepted it beside KMS")
				}
			}()
			apis.NewCatalog(apis.KMS, second)
		})
	}
}

// A program that lacks one of these variables sends that service's calls to AWS.
func TestManualListsEveryEndpointVariable(t *testing.T) {
	t.Parallel()
	page := manual.Read(t, manual.SDKs)
	for _, s := range apis.Served.Services() {
		variable := "`AWS_ENDPOINT_URL_" + strings.ToUpper(strings.ReplaceAll(s.ID, " ", "_")) + "`"
		if (s.Protocol == apis.JSON || s.Protocol == apis.Query) && !strings.Contains(page, variable) {
			t.Errorf("%s does not list %s for %s", manual.SDKs, variable, s.Title)
		}
	}
}
