package httpapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kmsd/kmsd/httpapi"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/apis"
	"github.com/kmsd/kmsd/wire/apis/policynames"
)

// notes is a made-up service. The tests in this file show what its description alone provides.
var notes = &apis.Service{
	Name: "notes", ID: "Sticky Notes", Title: "Sticky Notes", Scope: apis.ServedRegions,
	Protocol: apis.JSON, TargetPrefixes: []string{"StickyNotes"},
	Operations: []wire.Operation{{Name: "GetNote", MaxBody: 100 << 10}},
	Errors: map[string]awstypes.CodeInfo{
		"NoteNotFound":        {Status: http.StatusNotFound, CapitalMessage: true},
		"InternalServerError": {Status: http.StatusInternalServerError, Fault: awstypes.FaultServer},
	},
	RenamedErrors: map[string]string{awstypes.CodeInternal: "InternalServerError"},
	OtherActions:  []string{"ShareNote"},
	ConditionKeys: []string{"Color"},
}

var (
	withoutNotes = apis.NewCatalog(apis.KMS, apis.STS, apis.Kmsd)
	withNotes    = apis.NewCatalog(apis.KMS, apis.STS, notes, apis.Kmsd)
)

// notesHandler serves a catalog. Its backend names the call, or fails as the body says.
func notesHandler(t *testing.T, served *apis.Catalog, metrics prometheus.Registerer) http.Handler {
	f := newFakeService(t)
	f.known["notes.GetNote"], f.unserved = true, "eu-west-1"
	f.do = func(_ context.Context, c *service.Call) ([]byte, error) {
		switch string(c.Body) {
		case "missing":
			return nil, &awstypes.Error{Code: "NoteNotFound", Message: "No such note."}
		case "broken":
			return nil, &awstypes.Error{Code: awstypes.CodeInternal}
		}
		return []byte(c.Service + " " + c.Operation), nil
	}
	return newServerFor(t, served, f, func(cfg *httpapi.Config) { cfg.Registerer = metrics }).Handler()
}

func callTarget(t *testing.T, h http.Handler, service, region, target, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	header := map[string]string{"X-Amz-Target": target}
	h.ServeHTTP(w, signedFor(t, service, region, http.MethodPost, "http://kmsd/", header, body, now))
	return w
}

func TestDescriptionRoutesCalls(t *testing.T) {
	t.Parallel()
	metrics := prometheus.NewRegistry()
	h := notesHandler(t, withNotes, metrics)
	for _, c := range []struct {
		region, operation, body string
		status                  int
		want                    string
	}{
		{"us-east-1", "GetNote", "{}", 200, "notes GetNote"},
		{"us-east-1", "GetNote", "missing", 404, `{"__type":"NoteNotFound","Message":"No such note."}`},
		{"us-east-1", "GetNote", "broken", 500, `{"__type":"InternalServerError"}`},
		{"us-east-1", "GetNote", strings.Repeat("x", 100<<10), 200, "notes GetNote"},
		{"us-east-1", "GetNote", strings.Repeat("x", 100<<10+1), 413, ""},
		{"us-east-1", "ShareNote", "{}", 400, unknownOperation},
		{"eu-west-1", "GetNote", "{}", 400, "valid region"},
	} {
		got := callTarget(t, h, "notes", c.region, "StickyNotes."+c.operation, c.body)
		if got.Code != c.status || !strings.Contains(got.Body.String(), c.want) {
			t.Errorf("%s in %s with %.10s: got %d %s, want %d %s", c.operation, c.region, c.body, got.Code, got.Body, c.status, c.want)
		}
	}
	page := httptest.NewRecorder()
	promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if want := `{code="NoteNotFound",operation="GetNote"} 1`; !strings.Contains(page.Body.String(), want) {
		t.Errorf("the metrics lack %s", want)
	}
}

func TestDescriptionEndsTheRefusal(t *testing.T) {
	t.Parallel()
	before := callTarget(t, notesHandler(t, withoutNotes, nil), "notes", "us-east-1", "StickyNotes.GetNote", "{}")
	if want := "kmsd does not serve notes, only kms and sts."; !strings.Contains(before.Body.String(), want) {
		t.Errorf("without the description: got %s, want %s", before.Body, want)
	}
	other := callTarget(t, notesHandler(t, withNotes, nil), "sqs", "us-east-1", "AmazonSQS.ListQueues", "{}")
	want := "kmsd does not serve sqs, only kms, sts and notes. AWS_ENDPOINT_URL applies to all services. To send only these three " +
		"to kmsd, set AWS_ENDPOINT_URL_KMS, AWS_ENDPOINT_URL_STS and AWS_ENDPOINT_URL_STICKY_NOTES instead."
	if !strings.Contains(other.Body.String(), want) {
		t.Errorf("another service: got %s, want %s", other.Body, want)
	}
}

func TestDescriptionValidatesPolicyNames(t *testing.T) {
	t.Parallel()
	actions, keys := policynames.ActionsOf(withNotes, nil), policynames.ConditionKeysOf(withNotes)
	if actions.Unknown("notes:GetNote") || actions.Unknown("notes:ShareNote") || keys.Unknown("notes:Color") {
		t.Error("a name in the description is reported as unknown")
	}
	if got := actions.Suggest("notes:GetNoet"); !actions.Unknown("notes:GetNoet") || !slices.Equal(got, []string{"notes:GetNote"}) {
		t.Errorf("a misspelled action: suggestions %v", got)
	}
	if !keys.Unknown("notes:Colour") || !actions.MatchesNothing("notes:List*") {
		t.Error("a wrong condition key or pattern is accepted")
	}
	if policynames.ActionsOf(withoutNotes, nil).Unknown("notes:GetNoet") {
		t.Error("an action of a service without a description is validated")
	}
}
