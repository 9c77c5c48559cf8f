package commandtest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/archives"
)

// undoRetirements checks that every member refuses the ciphertexts of retired material, and decrypts
// them once the retirement is undone.
func (k *keptCluster) undoRetirements() {
	k.t.Helper()
	for _, r := range k.kept.Retirements {
		k.wantDecryption(r, http.StatusBadRequest, "is retired")
		got := k.run("key", "retire-material", r.KeyID, "--region", r.Region, "--material", r.MaterialID, "--undo", "--yes", "--endpoint", k.Endpoint(0))
		if got.code != cli.ExitOK {
			k.t.Fatalf("undoing a retirement: %+v", got)
		}
		k.wantDecryption(r, http.StatusOK, r.Plaintext)
	}
}

func (k *keptCluster) wantDecryption(r archives.Retirement, wantStatus int, want string) {
	k.t.Helper()
	x := archives.Exchange{By: k.kept.Root, Service: "kms", Region: r.Region, Operation: "Decrypt", Body: fmt.Sprintf(`{"CiphertextBlob":%q}`, r.Ciphertext)}
	for i := range k.Nodes {
		if status, answer := k.ask(i, &x); status != wantStatus || !strings.Contains(answer, want) {
			k.t.Errorf("node %d: %v\n got %d %s\nwant %d and %q", i, &x, status, answer, wantStatus, want)
		}
	}
}

// wantAuthors checks that kmsd secret history shows the authors, through every member.
func (k *keptCluster) wantAuthors() {
	k.t.Helper()
	for i := range k.Nodes {
		for _, want := range k.kept.Authors {
			got := k.run("secret", "history", want.Secret, "--region", want.Region, "--endpoint", k.Endpoint(i))
			shown := slices.ContainsFunc(strings.Split(got.out, "\n"), func(row string) bool {
				return strings.Contains(row, want.VersionID) && strings.HasSuffix(row, want.Name)
			})
			if !shown {
				k.t.Errorf("node %d: the version %s of %s is not by %q: %+v", i, want.VersionID, want.Secret, want.Name, got)
			}
		}
	}
}
