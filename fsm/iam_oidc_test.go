package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// openIDProvider returns the i-th OpenID Connect provider of the tests.
func openIDProvider(i int) fsm.OpenIDProvider {
	return fsm.OpenIDProvider{Account: account, URL: fmt.Sprintf("idp%d.example/realms/x", i), Created: start, ClientIDs: []string{"sts.amazonaws.com", "app"},
		Thumbprints: []string{strings.Repeat("a1", 20)}, Tags: []fsm.Tag{{Key: "team", Value: "x"}}}
}

var openIDGoldens = []fsm.Args{
	fsm.CreateOpenIDProvider{Provider: openIDProvider(1)}, fsm.SetOpenIDProvider{Provider: openIDProvider(1)},
	fsm.DeleteOpenIDProvider{Account: account, URL: "idp1.example/realms/x"},
}

// populatedOpenID adds an OpenID Connect provider.
func populatedOpenID(t testing.TB) *driver {
	t.Helper()
	d := populatedStaged(t)
	d.ok(fsm.CreateOpenIDProvider{Provider: openIDProvider(1)})
	return d
}

func TestOpenIDProviders(t *testing.T) {
	t.Parallel()
	const other = "444455556666"
	d := started(t, nil)
	one, two, theirs := openIDProvider(1), openIDProvider(2), openIDProvider(1)
	theirs.Account = other
	for _, p := range []fsm.OpenIDProvider{two, one, theirs} {
		d.ok(fsm.CreateOpenIDProvider{Provider: p})
	}
	d.refused(fsm.CreateOpenIDProvider{Provider: one}, awstypes.CodeEntityAlreadyExists, "Provider with url https://idp1.example/realms/x already exists.")
	lost := one
	lost.Account = "999999999999"
	d.refused(fsm.CreateOpenIDProvider{Provider: lost}, awstypes.CodeNoSuchEntity, "The account 999999999999 does not exist.")

	one.ClientIDs = []string{"another"}
	index := d.ok(fsm.SetOpenIDProvider{Provider: one})
	v := d.View()
	got, ok := v.OpenIDProvider(account, one.URL)
	one.ModIndex = index
	if diff := cmp.Diff(got, &one, cmpopts.IgnoreUnexported(fsm.Tag{})); !ok || diff != "" {
		t.Errorf("set: found %t, -got+want:\n%s", ok, diff)
	}
	if want := "arn:aws:iam::111122223333:oidc-provider/idp1.example/realms/x"; got.ARN() != want || v.MaxIndex() != index || len(v.Reads()) != 1 {
		t.Errorf("ARN %s, want %s; index %d, want %d; reads %v", got.ARN(), want, v.MaxIndex(), index, v.Reads())
	}
	for _, absent := range [][2]string{{account, "idp1.example/realms/x/"}, {account, "IDP1.example/realms/x"},
		{account + "/idp1.example", "realms/x"}, {other, two.URL}} {
		if p, ok := d.View().OpenIDProvider(absent[0], absent[1]); ok {
			t.Errorf("%q leads to %s", absent, p.ARN())
		}
	}
	list := d.View().OpenIDProviders(account)
	if len(list) != 2 || list[0].URL != one.URL || list[1].URL != two.URL {
		t.Errorf("the account's providers: got %v", list)
	}

	d.ok(fsm.DeleteOpenIDProvider{Account: account, URL: one.URL})
	indexes := d.DumpIndexes()
	if d.ok(fsm.DeleteOpenIDProvider{Account: account, URL: one.URL}); d.DumpIndexes() != indexes || d.TableSizes()["openIDProviders"] != 2 {
		t.Error("the second deletion changed the state")
	}
	one.ModIndex = 0
	d.refused(fsm.SetOpenIDProvider{Provider: one}, awstypes.CodeNoSuchEntity,
		"OpenIDConnect Provider not found for arn arn:aws:iam::111122223333:oidc-provider/idp1.example/realms/x")
	if _, ok := d.View().OpenIDProvider(other, one.URL); !ok {
		t.Error("the provider of another account is gone as well")
	}
}

// The quotas are AWS's ("IAM and AWS STS quotas").
func TestOpenIDQuotas(t *testing.T) {
	t.Parallel()
	d := started(t, nil)
	d.ok(fsm.CreateOpenIDProvider{Provider: openIDProvider(0)})
	repeated := func(s string, n int) (out []string) {
		for range n {
			out = append(out, s)
		}
		return out
	}
	for _, c := range []struct {
		code, message string
		fill          func(p *fsm.OpenIDProvider, over int)
	}{
		{awstypes.CodeEntityLimitExceeded, "Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: 100",
			func(p *fsm.OpenIDProvider, over int) { p.ClientIDs = repeated("app", 100+over) }},
		{awstypes.CodeInvalidInput, "Thumbprint list must contain fewer than 5 entries.",
			func(p *fsm.OpenIDProvider, over int) { p.Thumbprints = repeated("a1", 5+over) }},
		{awstypes.CodeEntityLimitExceeded, "Cannot exceed quota for TagsPerOpenIdConnectProvider: 50",
			func(p *fsm.OpenIDProvider, over int) { p.Tags = make([]fsm.Tag, 50+over) }},
	} {
		made, changed := openIDProvider(1), openIDProvider(0)
		c.fill(&made, 1)
		c.fill(&changed, 1)
		d.refused(fsm.CreateOpenIDProvider{Provider: made}, c.code, c.message)
		d.refused(fsm.SetOpenIDProvider{Provider: changed}, c.code, c.message)
		c.fill(&changed, 0)
		d.ok(fsm.SetOpenIDProvider{Provider: changed})
	}
	for i := 1; i < 100; i++ {
		d.ok(fsm.CreateOpenIDProvider{Provider: openIDProvider(i)})
	}
	d.refused(fsm.CreateOpenIDProvider{Provider: openIDProvider(100)}, awstypes.CodeEntityLimitExceeded,
		"Cannot exceed quota for OpenIdConnectProvidersPerAccount: 100")
	if n := len(d.View().OpenIDProviders(account)); n != 100 {
		t.Errorf("%d providers are listed, want 100", n)
	}
}

func TestOpenIDCommandsCheck(t *testing.T) {
	t.Parallel()
	indexed := openIDProvider(1)
	indexed.ModIndex = 1
	for _, p := range []fsm.OpenIDProvider{{}, {Account: account}, {Account: "1", URL: "idp.example"}, indexed} {
		for _, args := range []fsm.Args{fsm.CreateOpenIDProvider{Provider: p}, fsm.SetOpenIDProvider{Provider: p}} {
			if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: start}, args); err == nil {
				t.Errorf("%+v was taken", args)
			}
		}
	}
	if _, err := fsm.NewCommand(fsm.ReqKey{}, fsm.Meta{Time: start}, fsm.DeleteOpenIDProvider{Account: account}); err == nil {
		t.Error("the deletion of no provider was taken")
	}
}
