package servicetest_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/testkit"
)

// A widget is a made-up resource with a policy and tags. Its record is that of a role, whose trust
// policy holds the resource policy. Like a secret's, its ARN has a suffix that callers may omit.
var widgets = &service.ResourceType{
	Service: "widgets", Find: findWidget,
	NotFound: &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The widget does not exist."},
}

const widgetSuffix = "-AbCdEf"

func widgetARN(account, name string) string {
	return "arn:aws:widgets:" + testkit.Region + ":" + account + ":widget/" + name
}

func findWidget(r *service.Request, name string) service.Resource {
	account := r.Principal.Account
	if arn, ok := awstypes.ParseARN(name); ok {
		account, name = arn.Account, strings.TrimSuffix(strings.TrimPrefix(arn.Resource, "widget/"), widgetSuffix)
	}
	record, ok := r.View.IdentityNamed(account, fsm.KindRole, name)
	if !ok {
		return service.Resource{ARN: widgetARN(account, name), Missing: true}
	}
	res := service.Resource{ARN: widgetARN(account, name+widgetSuffix), Tags: record.Tags, Record: record}
	if text, _ := r.View.PolicyText(record.Trust); strings.Contains(text, "Effect") {
		res.Policy = record.Trust
	}
	res.Conditions = func(key string) []string { return map[string][]string{"widgets:name": {name}}[key] }
	return res
}

type widgetRequest struct {
	ID, Color string
	Tags      []fsm.Tag
}

func (in *widgetRequest) Decode(body []byte) error { return json.Unmarshal(body, in) }

type widgetOp = service.Op[widgetRequest, service.None]

func widgetOperation(name string, op widgetOp) *service.Operation {
	op.Service, op.Name, op.Identity, op.Type = "widgets", name, "widgets:"+name, widgets
	op.On = service.ByName(func(in *widgetRequest) string { return in.ID })
	op.Conditions = func(in *widgetRequest, key string) []string {
		if key == "widgets:color" && in.Color != "" {
			return []string{in.Color}
		}
		return service.RequestTags(in.Tags, key, func(t *fsm.Tag) (string, string) { return t.Key, t.Value })
	}
	if op.Write == nil {
		op.Read = func(context.Context, *service.Request, *widgetRequest) (*service.None, error) { return nil, nil }
	}
	return op.Operation()
}

// tagWidget replaces the widget's tags.
func tagWidget(_ context.Context, r *service.Request, in *widgetRequest) (fsm.Args, *service.None, error) {
	next := *r.Resource.Record.(*fsm.Identity)
	next.ModIndex, next.Tags = 0, in.Tags
	return fsm.SetIdentity{Identity: next}, nil, nil
}

// startWidgets serves the widget operations. Account has the widget "w", tagged team=red, with the
// given policy statements. It returns the ID of the widget's record.
func startWidgets(t *testing.T, statements ...string) (*testkit.Solo, string) {
	s := testkit.Start(t)
	shared := service.ResourceTraits{CrossAccount: true}
	s.Service = s.NewServiceWith(func(c *service.Config) {
		c.Operations = append(c.Operations,
			widgetOperation("Get", widgetOp{ResourceTraits: shared}),
			widgetOperation("Tag", widgetOp{ResourceTraits: shared, Write: tagWidget}),
			widgetOperation("Probe", widgetOp{Optional: true}),
			widgetOperation("Create", widgetOp{
				Makes: true,
				Also:  func(in *widgetRequest) []string { return []string{"widgets:Tag"}[:min(1, len(in.Tags))] },
			}),
		)
	})
	id := s.NewIdentity(t, fsm.KindRole, testkit.Account, "w").ID
	s.Change(t, id, func(i *fsm.Identity) { i.Tags = []fsm.Tag{{Key: "team", Value: "red"}} })
	s.SetTrust(t, id, widgetPolicy(statements...))
	return s, id
}

func widgetPolicy(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

// onWidgets returns a statement about all widget actions, with further elements.
func onWidgets(effect string, elements ...string) string {
	all := append([]string{`"Effect":"` + effect + `","Action":"widgets:*","Resource":"*"`}, elements...)
	return "{" + strings.Join(all, ",") + "}"
}

func forPrincipal(principal string) string { return `"Principal":{"AWS":"` + principal + `"}` }

func ifEquals(key, value string) string {
	return `"Condition":{"StringEquals":{"` + key + `":"` + value + `"}}`
}

func callWidget(t *testing.T, s *testkit.Solo, who testkit.Caller, op string, in widgetRequest) testkit.Answer {
	t.Helper()
	return s.Raw(t, who, "widgets", op, string(must[[]byte](t)(json.Marshal(in))))
}

const (
	noIdentityPolicy = "because no identity-based policy allows the widgets:$OP action"
	identityDeny     = "with an explicit deny in an identity-based policy"
	resourceDeny     = "with an explicit deny in a resource-based policy"
	hiddenReason     = "because the resource does not exist in this Region, no resource-based policies allow access, " +
		"or a resource-based policy explicitly denies access"
)

type widgetCase struct {
	name, account, op  string
	identity, resource string // statements; $USER is the caller
	reason             string // of the denial; empty if the call is allowed
}

var (
	allowWidgets = onWidgets("Allow")
	denyWidgets  = onWidgets("Deny")
	allowOther   = onWidgets("Allow", forPrincipal(testkit.OtherAccount))
	allowUser    = onWidgets("Allow", forPrincipal("$USER"))
	denyUser     = onWidgets("Deny", forPrincipal("$USER"))
)

var widgetCases = []widgetCase{
	{"no policy", testkit.Account, "Get", "", "", noIdentityPolicy},
	{"identity policy", testkit.Account, "Get", allowWidgets, "", ""},
	{"identity policy needs no delegation", testkit.Account, "Get", allowWidgets, allowOther, ""},
	{"resource policy", testkit.Account, "Get", "", allowUser, ""},
	{"resource policy names the account", testkit.Account, "Get", "", onWidgets("Allow", forPrincipal(testkit.Account)), noIdentityPolicy},
	{"identity policy denies", testkit.Account, "Get", denyWidgets, allowUser, identityDeny},
	{"resource policy denies", testkit.Account, "Get", allowWidgets, denyUser, resourceDeny},

	{"both accounts allow", testkit.OtherAccount, "Get", allowWidgets, allowOther, ""},
	{"only the owner allows", testkit.OtherAccount, "Get", "", allowUser, noIdentityPolicy},
	{"only the caller's account allows", testkit.OtherAccount, "Get", allowWidgets, "", hiddenReason},
	{"the owner denies", testkit.OtherAccount, "Get", allowWidgets, allowOther + "," + denyUser, hiddenReason},
	{"own Deny reveals nothing", testkit.OtherAccount, "Get", denyWidgets, "", hiddenReason},
	{"no cross-account use", testkit.OtherAccount, "Probe", allowWidgets, allowOther, hiddenReason},

	{"tag", testkit.Account, "Get", onWidgets("Allow", ifEquals("aws:ResourceTag/team", "red")), "", ""},
	{"other tag", testkit.Account, "Get", onWidgets("Allow", ifEquals("aws:ResourceTag/team", "blue")), "", noIdentityPolicy},
	{"tag with the service's prefix", testkit.Account, "Get", onWidgets("Allow", ifEquals("widgets:ResourceTag/team", "red")), "", ""},
	{"tag with another prefix", testkit.Account, "Get", onWidgets("Allow", ifEquals("iam:ResourceTag/team", "red")), "", noIdentityPolicy},
	{"tag in the resource policy", testkit.Account, "Get", "", onWidgets("Allow", forPrincipal("$USER"), ifEquals("aws:ResourceTag/team", "red")), ""},
	{"attribute", testkit.Account, "Get", onWidgets("Allow", ifEquals("widgets:Name", "w")), "", ""},
	{"owner", testkit.OtherAccount, "Get", onWidgets("Allow", ifEquals("aws:ResourceAccount", testkit.Account)), allowOther, ""},

	{"creation ignores existing tags", testkit.Account, "Create", onWidgets("Allow", ifEquals("aws:ResourceTag/team", "red")), "", noIdentityPolicy},
	{"creation ignores an existing policy", testkit.Account, "Create", "", allowUser, noIdentityPolicy},
}

// TestResourceDecisions also checks that Explain agrees with each call.
func TestResourceDecisions(t *testing.T) {
	t.Parallel()
	for _, c := range widgetCases {
		t.Run(c.name, func(t *testing.T) {
			s, widget := startWidgets(t)
			var policies []string
			if c.identity != "" {
				policies = append(policies, widgetPolicy(c.identity))
			}
			who, id := s.NewUser(t, c.account, "ann", policies...)
			s.SetTrust(t, widget, widgetPolicy(strings.ReplaceAll(c.resource, "$USER", id)))
			user, arn := "arn:aws:iam::"+c.account+":user/ann", widgetARN(testkit.Account, "w"+widgetSuffix)
			code, message := "", ""
			if c.reason != "" {
				code = awstypes.CodeAccessDenied
				message = fill("User: "+user+" is not authorized to perform: widgets:$OP on resource: "+arn+" "+c.reason, []string{"$OP", c.op})
			}
			wantAnswer(t, callWidget(t, s, who, c.op, widgetRequest{ID: arn}), code, message)

			explained := askAboutWidget(t, s, "Explain", obj{"principal": user, "action": "widgets:" + c.op, "resource": arn})
			said, _ := explained["message"].(string)
			wantSame(t, []any{explained["allowed"], said}, []any{code == "", message})
		})
	}
}

func askAboutWidget(t *testing.T, s *testkit.Solo, op string, question obj) obj {
	t.Helper()
	a := s.Admin(t, testkit.Root, op, string(must[[]byte](t)(json.Marshal(question))))
	wantCode(t, a, "")
	return a.Body
}

func TestResourcePolicyIsExplained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testResourcePolicyIsExplained) // in real time, a busy machine could end a page early
}

func testResourcePolicyIsExplained(t *testing.T) {
	s, _ := startWidgets(t, allowOther)
	arn, other := widgetARN(testkit.Account, "w"+widgetSuffix), awstypes.RootARN(testkit.OtherAccount)
	explained := askAboutWidget(t, s, "Explain", obj{"principal": other, "action": "widgets:Get", "resource": arn})
	wantSame(t, explained["policies"], []any{obj{"kind": "resource", "policy": "resource policy", "attachedTo": arn, "allows": true, "denies": false}})

	var allowed []any
	for _, a := range askAboutWidget(t, s, "ExplainAllowed", obj{"action": "widgets:Get", "resource": arn})["allowed"].([]any) {
		allowed = append(allowed, a.(obj)["principal"].(obj)["arn"])
	}
	wantSame(t, allowed, []any{awstypes.RootARN(testkit.Account), other})
}

func TestResourceRequestConditions(t *testing.T) {
	t.Parallel()
	s, _ := startWidgets(t)
	red, blue := []fsm.Tag{{Key: "team", Value: "red"}}, []fsm.Tag{{Key: "team", Value: "blue"}}
	tagger, _ := s.NewUser(t, testkit.Account, "tagger", widgetPolicy(onWidgets("Allow", ifEquals("aws:RequestTag/team", "red"))))
	wantCode(t, callWidget(t, s, tagger, "Create", widgetRequest{ID: "new", Tags: red}), "")
	wantCode(t, callWidget(t, s, tagger, "Create", widgetRequest{ID: "new", Tags: blue}), awstypes.CodeAccessDenied)

	painter, _ := s.NewUser(t, testkit.Account, "painter", widgetPolicy(onWidgets("Allow", ifEquals("widgets:Color", "green"))))
	wantCode(t, callWidget(t, s, painter, "Get", widgetRequest{ID: "w", Color: "green"}), "")
	wantCode(t, callWidget(t, s, painter, "Get", widgetRequest{ID: "w"}), awstypes.CodeAccessDenied)

	creator, _ := s.NewUser(t, testkit.Account, "creator", widgetPolicy(`{"Effect":"Allow","Action":"widgets:Create","Resource":"*"}`))
	wantCode(t, callWidget(t, s, creator, "Create", widgetRequest{ID: "new"}), "")
	wantCode(t, callWidget(t, s, creator, "Create", widgetRequest{ID: "new", Tags: red}), awstypes.CodeAccessDenied)
}

func TestMissingResourceLeaksNothing(t *testing.T) {
	t.Parallel()
	s, _ := startWidgets(t)
	nobody, _ := s.NewUser(t, testkit.Account, "nobody")
	wantAnswer(t, callWidget(t, s, testkit.Root, "Get", widgetRequest{ID: "x"}), awstypes.CodeNotFound, "The widget does not exist.")
	wantCode(t, callWidget(t, s, testkit.Root, "Probe", widgetRequest{ID: "x"}), "")
	wantCode(t, callWidget(t, s, nobody, "Get", widgetRequest{ID: "x"}), awstypes.CodeAccessDenied)

	wantHidden := func(who testkit.Caller, account, arn string) {
		t.Helper()
		a := callWidget(t, s, who, "Get", widgetRequest{ID: arn})
		wantAnswer(t, a, awstypes.CodeAccessDenied,
			"User: "+awstypes.RootARN(account)+" is not authorized to perform: widgets:Get on resource: "+arn+" "+hiddenReason)
		wantSame(t, s.Record(t, a)["resources"], []any{})
	}
	wantHidden(testkit.Other, testkit.OtherAccount, widgetARN(testkit.Account, "w"))
	wantHidden(testkit.Other, testkit.OtherAccount, widgetARN(testkit.Account, "x"))

	widget := s.NewIdentity(t, fsm.KindRole, testkit.OtherAccount, "shared").ID
	s.SetTrust(t, widget, widgetPolicy(onWidgets("Allow", forPrincipal(testkit.Account))))
	shared := widgetARN(testkit.OtherAccount, "shared")
	wantCode(t, callWidget(t, s, testkit.Root, "Get", widgetRequest{ID: shared}), "")
	wantCode(t, s.Admin(t, testkit.Root, "CloseAccount", `{"accountId":"`+testkit.OtherAccount+`"}`), "")
	wantHidden(testkit.Root, testkit.Account, shared)
}

func TestResourceOwnerGetsAuditCopy(t *testing.T) {
	t.Parallel()
	s, _ := startWidgets(t, allowOther)
	for _, op := range []string{"Get", "Tag"} {
		a := callWidget(t, s, testkit.Other, op, widgetRequest{ID: widgetARN(testkit.Account, "w")})
		wantCode(t, a, "")
		var got [][]any
		for _, record := range s.RecordsOf(t, a.RequestID) {
			resource := record["resources"].([]any)[0].(obj)
			got = append(got, []any{record["recipientAccountId"], resource["accountId"], resource["ARN"]})
		}
		arn := widgetARN(testkit.Account, "w"+widgetSuffix)
		wantSame(t, got, [][]any{{testkit.OtherAccount, testkit.Account, arn}, {testkit.Account, testkit.Account, arn}})
	}
}

// TestResourceIsPreconditionOfWrite withdraws the permission between the decision and the command.
func TestResourceIsPreconditionOfWrite(t *testing.T) {
	t.Parallel()
	s, widget := startWidgets(t, allowOther)
	s.Fault, _ = times(1, func(fsm.Command) error {
		s.SetTrust(t, widget, widgetPolicy())
		return nil
	})
	wantCode(t, callWidget(t, s, testkit.Other, "Tag", widgetRequest{ID: widgetARN(testkit.Account, "w")}), awstypes.CodeAccessDenied)
	record, _ := s.Machine.View().Identity(widget)
	wantSame(t, record.Tags, []fsm.Tag{{Key: "team", Value: "red"}})
}
