package compare

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// unlisted has the fields whose difference alone is not listed, or that need particular values, which the
// tests of package commandtest use. A difference that gets no item makes a source discardable.
var unlisted = map[reflect.Type]string{
	// Materials are compared themselves, and the dates follow from other settings.
	reflect.TypeFor[fsm.Key](): "Account Region ID Created Spec Usage Origin Manager MultiRegion External State PolicyHash " +
		"CurrentMaterial PendingMaterial Incomplete DeletionDate PendingWindow NextRotation OnDemandStart OnDemandCount NextExpiry",
	// Agreements expire within days.
	reflect.TypeFor[fsm.Account]():         "ID Created Status Agreements PolicyResets PolicyResetEpoch",
	reflect.TypeFor[fsm.Identity]():        "ID Created Kind Groups",
	reflect.TypeFor[fsm.ManagedPolicy]():   "ID Account Name Path Created Description Updated Made Default",
	reflect.TypeFor[fsm.InstanceProfile](): "ID Account Name Path Created",
	reflect.TypeFor[fsm.OpenIDProvider]():  "Account URL Created",
	// The keys and the expiry follow from the metadata.
	reflect.TypeFor[fsm.SAMLProvider](): "Account Name UUID Created ValidUntil Keys",
	reflect.TypeFor[fsm.Secret](): "Account Region Name Suffix Created Changed Token Tagged PolicySize DeletionDate Collect " +
		"Restoring FormerPrimaries Rotation",
	// Each version has the tier and the policies.
	reflect.TypeFor[fsm.Parameter](): "ParameterID Name Advanced Policies Oldest Latest Earlier EarlierUntil Restoring",
}

// A new field must be listed, or be added above with the reason.
func TestEveryChangedFieldIsListed(t *testing.T) {
	empty := fsm.New().Snapshot()
	for recordType, names := range unlisted {
		for field := range recordType.Fields() {
			if field.Name == "Versioned" || slices.Contains(strings.Fields(names), field.Name) {
				continue
			}
			there := reflect.New(recordType)
			fill(there.Elem().FieldByIndex(field.Index))
			r := &repeat{comparison: &comparison{live: empty, source: empty}, item: new(Item)}
			r.update(reflect.New(recordType).Interface(), there.Interface())
			if len(r.item.Details) == 0 {
				t.Errorf("a change of %s.%s is not listed", recordType, field.Name)
			}
		}
	}
}

// The commands and their flags are those of the AWS CLI's reference.
func TestRevocationsHaveCommands(t *testing.T) {
	const account = "111122223333"
	old, changed := []fsm.Tag{{Key: "a", Value: "1"}}, []fsm.Tag{{Key: "b", Value: "2"}}
	const untag, tag = " --tag-keys a", ` --tags '[{"Key":"b","Value":"2"}]'`
	const saml, openID = "arn:aws:iam::111122223333:saml-provider/p", "arn:aws:iam::111122223333:oidc-provider/id.example.com"
	for _, test := range []struct {
		here, there any
		want        []string
	}{
		{
			&fsm.Identity{Kind: fsm.KindRole, Name: "r", Tags: old}, &fsm.Identity{Kind: fsm.KindRole, Name: "r", Tags: changed},
			[]string{"aws iam untag-role --role-name r" + untag, "aws iam tag-role --role-name r" + tag},
		},
		{
			&fsm.Parameter{Name: "/p", Tags: old}, &fsm.Parameter{Name: "/p"},
			[]string{"aws ssm remove-tags-from-resource --resource-type Parameter --resource-id /p" + untag},
		},
		{
			&fsm.SAMLProvider{Account: account, Name: "p", Metadata: "<old/>"}, &fsm.SAMLProvider{Metadata: "<a>\n</a>"},
			[]string{"aws iam update-saml-provider --saml-provider-arn " + saml + " --saml-metadata-document '<a> </a>'"},
		},
		{
			&fsm.OpenIDProvider{Account: account, URL: "id.example.com", Thumbprints: []string{"1"}}, &fsm.OpenIDProvider{},
			[]string{"aws iam update-open-id-connect-provider-thumbprint --open-id-connect-provider-arn " + openID + " --thumbprint-list '[]'"},
		},
		{
			&fsm.Key{Account: account, Region: "eu-west-1", ID: "k", State: awstypes.Enabled},
			&fsm.Key{State: awstypes.PendingDeletion, DeletionDate: (10 * 24 * time.Hour).Milliseconds()},
			[]string{"kmsd key delete arn:aws:kms:eu-west-1:" + account + ":key/k --days 10"},
		},
		{
			&fsm.Key{Account: account, Manager: awstypes.ManagerAWS, State: awstypes.Enabled}, &fsm.Key{State: awstypes.PendingDeletion},
			[]string{"kmsd account purge --delete-keys " + account},
		},
		{
			&fsm.XKSProxyStore{Name: "s"}, &fsm.XKSProxyStore{Name: "s", Keys: []string{"k1", "k2"}, Regions: []string{"eu-west-1"}},
			[]string{"kmsd xks set s --key k1 --key k2 --principal '*' --via '*' --region eu-west-1 --rate 0"},
		},
		{
			&fsm.XKSProxyStore{Name: "-s"}, &fsm.XKSProxyStore{Name: "-s", Keys: []string{"k1"}},
			[]string{"kmsd xks set --key k1 --principal '*' --via '*' --region '*' --rate 0 -- -s"},
		},
		{
			&fsm.Account{Issuer: &fsm.Issuer{Keys: []fsm.IssuerKey{{}}}}, &fsm.Account{Issuer: &fsm.Issuer{Keys: []fsm.IssuerKey{{Retired: 1}}}},
			[]string{"aws iam disable-outbound-web-identity-federation"},
		},
	} {
		empty := fsm.New().Snapshot()
		r := &repeat{comparison: &comparison{live: empty, source: empty}, item: new(Item)}
		r.update(test.here, test.there)
		if !r.revokes || !slices.Equal(r.item.Commands, test.want) {
			t.Errorf("%T: got %q (a revocation: %t), want %q", test.here, r.item.Commands, r.revokes, test.want)
		}
	}
}

func TestNoCommandDeletesWithoutARecoveryWindow(t *testing.T) {
	secret := &fsm.Secret{Name: "s"}
	for record, want := range map[any][]string{
		secret:                    {"kmsd secret delete " + secret.ARN()},
		&fsm.Parameter{Name: "p"}: nil,
		&fsm.Material{ID: "m"}:    nil,
	} {
		r := &repeat{item: new(Item), onlyThere: true}
		r.deletion(record)
		if !r.revokes || !slices.Equal(r.item.Commands, want) {
			t.Errorf("%T: got %q (a revocation: %t), want %q", record, r.item.Commands, r.revokes, want)
		}
	}
}

func TestADashedNameIsNoFlagOfADeletion(t *testing.T) {
	r := &repeat{item: new(Item)}
	r.mentionOwnDeletion(&fsm.Identity{Path: awstypes.AppPath, Name: "--profile=prod"})
	if got := r.item.Details[0]; !strings.Contains(got, "run kmsd app delete -- --profile=prod,") {
		t.Errorf("got %q", got)
	}
}

func TestACanceledDeletionAlsoEnablesTheKey(t *testing.T) {
	here, there := &fsm.Key{ID: "k", State: awstypes.PendingDeletion}, &fsm.Key{ID: "k", State: awstypes.Enabled}
	r := &repeat{item: new(Item), onlyThere: true}
	r.key(here, there)
	if want := []string{"kmsd key undelete " + here.ARN(), "kmsd key enable " + here.ARN()}; !slices.Equal(r.item.Commands, want) {
		t.Errorf("got %q, want %q", r.item.Commands, want)
	}
}

// fill sets a value and all its parts to something other than zero.
func fill(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString("x")
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case kind == reflect.Array:
		fill(v.Index(0))
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	}
}
