package accesscmd

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/wire/apis/rights"
)

const (
	testKeys       = "arn:aws:kms:eu-west-1:111122223333:key/"
	testSecrets    = "arn:aws:secretsmanager:eu-west-1:111122223333:secret:"
	testParameters = "arn:aws:ssm:eu-west-1:111122223333:parameter"
)

func TestKeyFlag(t *testing.T) {
	t.Parallel()
	const (
		arn      = testKeys + "1234abcd-12ab-34cd-56ef-1234567890ab"
		aliasARN = "arn:aws:kms:eu-west-1:111122223333:alias/shop"
		refused  = "AccessDeniedException"
		aliases  = `{"Aliases": [{"AliasName": "alias/other", "TargetKeyId": "other"}, {"AliasName": "alias/unused"},
			{"AliasName": "alias/shop", "AliasArn": "` + aliasARN + `", "TargetKeyId": "1234abcd-12ab-34cd-56ef-1234567890ab"}]}`
	)
	key := func(spec, usage string) string {
		return `{"KeyMetadata": {"Arn": "` + arn + `", "KeySpec": "` + spec + `", "KeyUsage": "` + usage + `"}}`
	}
	for _, tt := range []struct{ name, described, inventory, listed, kind, refusal string }{
		{name: "alias/shop", described: key("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT"), kind: "SymmetricKeys"},
		{name: "alias/shop", described: key("RSA_2048", "ENCRYPT_DECRYPT"), kind: "AsymmetricEncryptionKeys"},
		{name: "alias/shop", described: key("RSA_2048", "SIGN_VERIFY"), kind: "SigningKeys"},
		{name: "alias/shop", described: "NotFoundException", refusal: "kmsd key create"},
		{name: "alias/shop", described: "ValidationException", refusal: "ValidationException"},
		{name: arn, described: refused, kind: rights.UnknownKeys},
		{name: testKeys + "*", described: refused, refusal: "write a prefix"},
		{name: testKeys + "1*", described: refused, refusal: "by its ID"},
		{name: "alias/shop", described: refused, inventory: `{"keys": [{"keyArn": "` + arn + `", "aliases": ["alias/shop"]}]}`, kind: rights.UnknownKeys},
		{name: "alias/unused", described: refused, inventory: `{"keys": []}`, refusal: "by its ID"},
		{name: "alias/shop", described: refused, listed: aliases, kind: rights.UnknownKeys},
		{name: aliasARN, described: refused, listed: aliases, kind: rights.UnknownKeys},
		{name: "alias/unused", described: refused, listed: aliases, refusal: "by its ID"},
		{name: "alias/shop", described: refused, listed: refused, refusal: "by its ID"},
	} {
		s := newScriptedSession(t, replies{"DescribeKey": tt.described, "/v1/key-inventory": cmp.Or(tt.inventory, refused), "ListAliases": tt.listed})
		flags := RightsFlags{Key: []string{tt.name}}
		r := rights.None()
		wantRefusal(t, tt, flags.addTo(t.Context(), s.session, &r), tt.refusal)
		if r.Keys[arn] != tt.kind || s.notes.Len() > 0 {
			t.Errorf("%+v: got %v and the notes %q", tt, r.Keys, &s.notes)
		}
	}
}

func TestSecretFlags(t *testing.T) {
	t.Parallel()
	const (
		found  = `{"ARN": "` + testSecrets + `db-AbCdEf"}`
		absent = "ResourceNotFoundException"
	)
	read := func(names ...string) RightsFlags { return RightsFlags{ReadSecrets: names} }
	write := func(names ...string) RightsFlags { return RightsFlags{WriteSecrets: names} }
	for _, tt := range []struct {
		flags                     RightsFlags
		described, entry, refusal string
	}{
		{flags: read("db"), described: found, entry: "db-??????"},
		{flags: read(testSecrets + "db"), described: found, entry: "db-AbCdEf"},
		{flags: read("db"), described: "AccessDeniedException", entry: "db-??????"},
		{flags: read("db"), described: "ValidationException", refusal: "ValidationException"},
		{flags: read("db"), described: absent, refusal: "write db/ for a prefix"},
		{flags: RightsFlags{Secret: []string{"db"}}, described: absent, entry: "db-??????"},
		{flags: RightsFlags{Secret: []string{"db/"}}, described: absent, refusal: "use --read-secrets"},
		{flags: RightsFlags{Secret: []string{testSecrets + "db"}}, described: absent, refusal: "kmsd secret put"},
		{flags: read("staging/"), entry: "staging/*"},
		{flags: read("*/"), refusal: "without wildcards"},
		{flags: write("db"), described: absent, entry: "db-??????"},
		{flags: write(testSecrets + "db"), described: absent, refusal: "kmsd secret put"},
		{flags: write("staging/"), entry: "staging/*"},
		{flags: write("*"), refusal: "without wildcards"},
	} {
		s := newScriptedSession(t, replies{"DescribeSecret": tt.described})
		r := rights.None()
		wantRefusal(t, tt, tt.flags.addTo(t.Context(), s.session, &r), tt.refusal)
		if tt.refusal == "" && !slices.Equal(r.Readable(rights.Secrets), []string{testSecrets + tt.entry}) {
			t.Errorf("%+v: got %q", tt, r.Readable(rights.Secrets))
		}
	}
}

func TestPolicyAtTheSizeLimit(t *testing.T) {
	t.Parallel()
	// A key's ARN occurs once in the policy, so it can pad that to any size.
	padded := func(n int) rights.Set {
		return rights.Set{Keys: map[string]string{testKeys + strings.Repeat("k", n): "HMACKeys"}, Secrets: []string{testSecrets + "a/*"}, Edition: 2}
	}
	room := 6144 - len(padded(0).Policy().String())
	roomWithoutBatches := 6144 - len(padded(0).Editions()(1).String())
	for _, tt := range []struct {
		padding          int
		batches, warning bool
		refusal          string
	}{
		{padding: room, batches: true},
		{padding: room + 1, warning: true},
		{padding: roomWithoutBatches, warning: true},
		{padding: roomWithoutBatches + 1, refusal: "6145 characters"},
	} {
		s := newScriptedSession(t, nil)
		r := padded(tt.padding)
		wantRefusal(t, tt, new(RightsFlags).addTo(t.Context(), s.session, &r), tt.refusal)
		batches := strings.Contains(r.Policy().String(), "BatchGetSecretValue")
		if batches != tt.batches || strings.Contains(s.notes.String(), "no room") != tt.warning {
			t.Errorf("%+v: got batches %t and the notes %q", tt, batches, &s.notes)
		}
	}
}

func TestEmptyRights(t *testing.T) {
	t.Parallel()
	if !rights.None().Empty() || !new(RightsFlags).empty() {
		t.Error("no rights count as some")
	}
	key := map[string]string{testKeys + "k": "HMACKeys"}
	for _, r := range []rights.Set{
		{Keys: key},
		{Keys: key, Secrets: []string{testSecrets + "a/*"}},
		{Keys: key, ReadParameters: []string{testParameters + "/a"}},
	} {
		if r.Empty() {
			t.Errorf("%+v counts as empty", r)
		}
	}
}

func TestEveryFlagHasAKind(t *testing.T) {
	t.Parallel()
	for _, flags := range []any{new(RightsFlags), new(RemovalFlags)} {
		for field, value := range reflect.ValueOf(flags).Elem().Fields() {
			value.Set(reflect.ValueOf([]string{"x"}))
			add, isAdding := flags.(*RightsFlags)
			if (isAdding && add.empty()) || (!isAdding && flags.(*RemovalFlags).removesNothing()) {
				t.Errorf("%s has no row in rights.Kinds", field.Name)
			}
			value.SetZero()
		}
	}
}

func TestEveryKindIsAddedShownAndRemoved(t *testing.T) {
	t.Parallel()
	set := func(flags any, flag string) {
		isFlag := func(field string) bool { return strings.EqualFold(field, strings.ReplaceAll(flag, "-", "")) }
		reflect.ValueOf(flags).Elem().FieldByNameFunc(isFlag).Set(reflect.ValueOf([]string{"pay/"}))
	}
	for _, k := range rights.Kinds {
		s := newScriptedSession(t, replies{"DescribeKey": "NotFoundException"})
		var add RightsFlags
		var remove RemovalFlags
		set(&add, k.Flag)
		set(&remove, k.RemoveFlag)
		r := rights.None()
		wantRefusal(t, k.Flag, add.addTo(t.Context(), s.session, &r), "")
		r, _ = rights.Of(r.Policy().String())
		var rows table
		rows.addRights(r)
		if len(rows) != 1 || kindLabeled(rows[0][0]) != k || !strings.Contains(rows[0][1], "pay") {
			t.Errorf("--%s is shown as %q", k.Flag, rows)
		}
		if s.intersect(t.Context(), r, r).Empty() || !s.intersect(t.Context(), r, rights.None()).Empty() {
			t.Errorf("--%s is not withheld exactly if it is new", k.Flag)
		}
		wantRefusal(t, k.RemoveFlag, remove.removeFrom(t.Context(), s.session, &r), "")
		if !r.Empty() {
			t.Errorf("--%s leaves %+v", k.RemoveFlag, r)
		}
	}
}
