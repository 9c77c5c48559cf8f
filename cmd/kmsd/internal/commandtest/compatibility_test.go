package commandtest

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis"
)

var update = flag.Bool("update", false, "rewrite the generated parts of the manual")

// TestCompatibilityTable compares docs/reference/compatibility.md with the supported operations.
func TestCompatibilityTable(t *testing.T) {
	wantGenerated(t, manual.Compatibility, "the operation table", kmsOperations(t)+otherOperations())
}

// wantGenerated compares the part of a page between two markers with the generated
// text. With -update, it rewrites that part instead.
func wantGenerated(t *testing.T, page, source, want string) {
	t.Helper()
	begin, end := "<!-- generated from "+source+": begin -->\n", "<!-- generated from "+source+": end -->\n"
	head, rest, found := strings.Cut(manual.Read(t, page), begin)
	got, tail, closed := strings.Cut(rest, end)
	if !found || !closed {
		t.Fatalf("%s has no part that is generated from %s", page, source)
	}
	if *update {
		if err := os.WriteFile(manual.Path(t, page), []byte(head+begin+want+end+tail), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got != want {
		t.Errorf("%s is not up to date: run make generate: %s", page, cmp.Diff(got, want))
	}
}

// kmsOperations returns the section on KMS. The test fails if an operation of AWS KMS is missing.
func kmsOperations(t *testing.T) string {
	t.Helper()
	served := map[string]*service.Operation{}
	for _, row := range servedOperations() {
		if row.Service == apis.KMS.Name {
			served[row.Name] = row
		}
	}
	var b strings.Builder
	b.WriteString("### KMS\n\nkmsd supports every operation of AWS KMS. Any node serves reads, and the leader executes writes. " +
		"A deduplicated write is applied only once, even if the SDK retries it.\n\n" +
		"| operation | kind | permission | cross-account | DryRun |\n|---|---|---|---|---|\n")
	for _, op := range apis.KMS.Operations {
		row, ok := served[op.Name]
		if !ok {
			t.Fatalf("the page says that every KMS operation is supported, but %s is not", op.Name)
		}
		b.WriteString("| " + op.Name + " | " + operationKind(row) + " | " + strings.Join(row.Actions(), ", ") + " | " +
			yesNo(row.CrossAccount) + " | " + yesNo(row.HasDryRun) + " |\n")
	}
	return b.String() + "\n"
}

// otherOperations returns one paragraph for each of the other AWS services, and one for the token
// issuer's routes.
func otherOperations() string {
	var b strings.Builder
	for _, s := range apis.Served.Services() {
		if s != apis.KMS && s.IsAWS() {
			names := operationNames(func(row *service.Operation) bool { return row.Service == s.Name })
			b.WriteString("### " + s.ID + "\n\n" + names + ".\n\n")
		}
	}
	issuerRoutes := operationNames(func(row *service.Operation) bool {
		return row.Service == admin.ServiceName && strings.HasPrefix(row.Name, "GetIssuer")
	})
	b.WriteString("### kmsd's token issuer routes\n\nThese public routes are not AWS operations. They serve the OIDC discovery document " +
		"and the JWKS of an account's [token issuer](../use/federation.md#outbound-identity-tokens) under `" + admin.IssuersPath + "`: " +
		issuerRoutes + ".\n\n")
	return b.String()
}

// operationNames lists the selected operations in alphabetical order.
func operationNames(selected func(*service.Operation) bool) string {
	var names []string
	for _, row := range servedOperations() {
		if selected(row) {
			names = append(names, row.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func operationKind(row *service.Operation) string {
	switch {
	case !row.Write:
		return "read"
	case row.Once:
		return "write, deduplicated"
	}
	return "write"
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
