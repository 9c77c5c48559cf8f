package servicetest_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/wire"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis"
	kmswire "github.com/kmsd/kmsd/wire/kms"
)

// pageLimit is 1 MiB for the items of a page, and 8 KiB for the rest of the response.
const pageLimit = 1<<20 + 8<<10

// A pagedList is a call that lists worst-case data.
type pagedList struct {
	service, op, body string
	// item precedes the identifier of each item. The pages must have count items, each once.
	item  string
	count int
	// long is set if the items do not fit on one page although the call allows their number.
	long bool
}

var nextMarker = regexp.MustCompile(`<Marker>([^<]+)<|"(?:NextMarker|nextMarker|NextToken)":"([^"]+)"`)

// pages follows the markers of the list.
func (l pagedList) pages(t *testing.T, s *testkit.Solo) (pages []string) {
	t.Helper()
	for body := l.body; len(pages) < 1000; {
		s.Advance(time.Second) // LookupEvents has a rate
		a := s.Raw(t, testkit.Root, l.service, l.op, body)
		if a.Err != nil || a.Refusal != nil {
			t.Fatalf("%s, page %d: %v %.300v", l.op, len(pages)+1, a.Err, a.Refusal)
		}
		pages = append(pages, string(a.Raw))
		tail := a.Raw[max(0, len(a.Raw)-2000):]
		found := nextMarker.FindSubmatch(tail)
		switch {
		case found == nil:
			return pages
		case l.service == "iam":
			body = l.body + "&" + form("Marker", string(found[1]))
		default:
			name := cmp.Or(map[string]string{"kms": "Marker", "kmsd": "marker"}[l.service], "NextToken")
			body = strings.Replace(fmt.Sprintf(`{%q:%q,%s`, name, found[2], l.body[1:]), ",}", "}", 1)
		}
	}
	t.Fatalf("%s does not end", l.op)
	return nil
}

// identifiers returns the text between each occurrence of start and the next tag or quote.
func identifiers(page, start string) (out []string) {
	for _, rest := range strings.Split(page, start)[1:] {
		out = append(out, rest[:strings.IndexAny(rest, `<"`)])
	}
	return out
}

// check verifies that the pages have at most limit bytes and contain each item once, and returns
// them.
func (l pagedList) check(t *testing.T, s *testkit.Solo, limit int) []string {
	pages, seen, total := l.pages(t, s), map[string]bool{}, 0
	for _, page := range pages {
		if len(page) > limit {
			t.Errorf("a page of %d bytes", len(page))
		}
		total += len(page)
		for _, id := range identifiers(page, l.item) {
			if seen[id] {
				t.Errorf("%.100s is listed twice", id)
			}
			seen[id] = true
		}
	}
	if len(seen) != l.count || l.long && total <= limit {
		t.Errorf("got %d items in %d bytes, want %d (more than a page: %t)", len(seen), total, l.count, l.long)
	}
	return pages
}

// fullPages are the largest responses of lists whose items have a fixed maximum size, so that their
// number limits the page. The sizes are from the API models and docs/reference/limits.md.
func fullPages() map[string]wire.Response {
	name := func(n int) *string { return new(strings.Repeat("a", n)) }
	text := func(n int) *string { return new(strings.Repeat("\x01", n)) } // the longest escape
	now := new(time.UnixMilli(1 << 42))
	rotation := kmswire.RotationsListEntry{KeyId: name(256), KeyMaterialId: name(64), RotationDate: now, RotationType: *name(32), KeyMaterialState: *name(64)}
	imported := rotation
	imported.KeyMaterialDescription, imported.ValidTo, imported.ExpirationModel, imported.ImportState = text(256), now, *name(32), *name(32)
	const most = 1<<64 - 1
	return map[string]wire.Response{
		"kms ListKeys": &kmswire.ListKeysResponse{Keys: copiesOf(1000, kmswire.KeyListEntry{KeyId: name(64), KeyArn: name(256)})},
		"kms ListAliases": &kmswire.ListAliasesResponse{Aliases: copiesOf(100, kmswire.AliasListEntry{
			AliasName: name(256), AliasArn: name(512), TargetKeyId: name(64), CreationDate: now, LastUpdatedDate: now,
		})},
		"kms ListKeyPolicies":  &kmswire.ListKeyPoliciesResponse{PolicyNames: []string{"default"}},
		"kms ListResourceTags": &kmswire.ListResourceTagsResponse{Tags: copiesOf(50, kmswire.Tag{TagKey: *text(128), TagValue: *text(256)})},
		"kms ListKeyRotations": &kmswire.ListKeyRotationsResponse{Rotations: append(copiesOf(1000, rotation), copiesOf(27, imported)...)},
		"kms DescribeCustomKeyStores": &kmswire.DescribeCustomKeyStoresResponse{CustomKeyStores: copiesOf(10, kmswire.CustomKeyStoresListEntry{
			CustomKeyStoreId: name(64), CustomKeyStoreName: text(256), TrustAnchorCertificate: text(5000), CloudHsmClusterId: name(24),
		})},
		"kmsd ListAccounts": &admin.ListAccountsResponse{Accounts: copiesOf(admin.AccountsPage, admin.Account{AccountID: *name(12), Status: "Active"})},
		"kmsd ListNames":    &admin.ListNamesResponse{Names: copiesOf(admin.MaxNames, *name(1011))}, // of parameters, the longest
		"kmsd GetUsage": &admin.GetUsageResponse{Usage: copiesOf(1000, admin.Usage{
			AccountID: *name(12), KeyARN: *name(256), KeyMonths: 1.0 / 3, Cost: 1.0 / 3,
			Requests: admin.Requests{Plain: most, RSA2048: most, Asymmetric: most, DataKeyPairECC: most, DataKeyPairRSA: most},
		})},
	}
}

func copiesOf[T any](n int, item T) []T { return slices.Repeat([]T{item}, n) }

// otherLists are the lists without a worst case in this test, and what bounds them.
var otherLists = map[string]string{
	"iam ListMFADeviceTags":            "there are no devices, so it always fails",
	"iam GetOrganizationsAccessReport": "there are no organizations, so it always fails",
	"kmsd ListOwnTeams":                "the quota of roles, with about 200 bytes each, and the size of a token",
	"kmsd ListMembers":                 "it has one entry for each node",
	"kmsd ListKeyStores":               "TestOldClientsMissNothing",
	"kmsd ListKMIPClients":             "100 items without free text, which TestKMIPClientPages in service/adminapi tests",
	"kmsd ListBlockedSubjects":         "100 bounded items, which TestBlockPages in service/adminapi/signon tests",
	"kmsd ListKMIPObjects":             "a PageLimit in service/kmipapi, where it is tested",
	"kmsd ListJoinTokens":              "TestOldClientsMissNothing",
	"kmsd DeleteAccountKeys":           "only a date",
	"kmsd RotateManagedKeys":           "only a count",
	"kmsd MoveValues":                  "the page size of service/internal/valuemove, where it is tested",
	"kmsd ReplayKeyPolicy":             "a PageLimit, which TestReplayPages in service/adminapi tests",
	"kmsd SearchEvents":                "a PageLimit in service/trailapi",
	"kmsd FindPerson":                  "maxSubjectBytes in service/adminapi/signon",
	"kmsd GetDepartureReport":          "a PageLimit in service/trailapi",
	"kmsd ListKeyDependents":           "a PageLimit in service/adminapi/inventory",
	"kmsd ListKeyErasures":             "the 500 records of one search",
	"kmsd ListKeyShares":               "the size of a key policy",
	"kmsd CheckKeyShares":              "about 100 findings, which TestCheckPages in service/adminapi/keyshare tests",
	"kmsd SearchAudit":                 "a PageLimit in server, where it is tested",
	"kmsd ListKeyInventory":            "a PageLimit in service/adminapi/inventory, where it is tested",
}

// Every operation that has a marker, or is called List…, needs a worst case that shows its bound.
func TestEveryListEndsBySize(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	missing := listOperations(t)
	for name, page := range fullPages() {
		if size := len(page.AppendJSON(nil)); size > pageLimit {
			t.Errorf("%s: a full page has %d bytes", name, size)
		}
		delete(missing, name)
	}
	for name := range otherLists {
		delete(missing, name)
	}
	for _, fill := range worstCases {
		s := testkit.Start(t)
		for _, l := range fill(t, s) {
			t.Run(l.op, func(t *testing.T) { l.check(t, s, pageLimit) })
			delete(missing, l.service+" "+l.op)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		t.Errorf("%s has no worst case: end its pages with a service.PageLimit and add it to worstCases", name)
	}
}

// A client that knows no pages ignores the marker, and fails for an answer of more than 4 MiB.
// It must get the whole list or that error, never a part of the list.
func TestOldClientsMissNothing(t *testing.T) {
	t.Parallel()
	const oldLimit, largestItem = 4 << 20, 300 << 10
	for _, fill := range formerlyUnpaged {
		s := testkit.Start(t)
		l := fill(t, s)[0]
		if first := l.check(t, s, oldLimit+largestItem)[0]; len(first) <= oldLimit {
			t.Errorf("%s: the first of several pages has only %d bytes", l.op, len(first))
		}
	}
}

// listOperations finds the lists in the tables of all APIs.
func listOperations(t *testing.T) map[string]bool {
	found := map[string]bool{}
	for _, s := range apis.Served.Services() {
		for _, op := range s.Operations {
			_, paged := reflect.TypeOf(op.New()).Elem().FieldByNameFunc(isMarkerName)
			if paged || strings.HasPrefix(op.Name, "List") {
				found[s.Name+" "+op.Name] = true
			}
		}
	}
	files, _ := filepath.Glob("../../../wire/admin/*.go") // the admin API has no table of its types
	if len(files) == 0 {
		t.Fatal("found no source files of the admin API")
	}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		op := "" // whose request is being read
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.FuncDecl:
				op = ""
			case *ast.TypeSpec:
				op = ""
				if name, ok := strings.CutSuffix(node.Name.Name, "Request"); ok {
					op = name
				}
			case *ast.Ident:
				if op != "" && (isMarkerName(node.Name) || strings.HasPrefix(op, "List")) {
					found["kmsd "+op] = true
				}
			}
		}
	}
	for _, name := range []string{"kms ListKeys", "iam GetGroup", "cloudtrail LookupEvents", "kmsd GetUsage", "kmsd ListMembers"} {
		if !found[name] {
			t.Fatalf("%s was not found among the lists", name)
		}
	}
	return found
}

func isMarkerName(name string) bool { return name == "Marker" || name == "NextToken" }
