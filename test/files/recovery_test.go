package files_test

import (
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// hybridShares uses the post-quantum keys that age-keygen makes by default, as recipient and as holders' keys.
const hybridShares = `set -eu
for name in offline ada bo cy; do
	age-keygen -o $name.key
	age-keygen -y $name.key >$name.pub
done
grep -q '^age1pq1' offline.pub
kmsd backup recipients --yes --keep-root "$(cat offline.pub)" --data "$DATA" >&2
kmsd rotate-recovery --holder ada.pub --holder bo.pub --holder cy.pub --threshold 2 --shares-dir shares --keep-root --data "$DATA" >&2
kmsd key create orders >&2
echo hello | kmsd encrypt --raw --key orders -o ciphertext
kmsd backup create -o backup --endpoint "$NODE" >&2
age -d -i cy.key shares/cy.age >shares.txt
if /usr/bin/python3 "$READER" backup shares.txt ciphertext; then exit 1; fi
age -d -i ada.key shares/ada.age >>shares.txt
/usr/bin/python3 "$READER" backup shares.txt ciphertext
`

func TestReaderCombinesHybridShares(t *testing.T) {
	findAge(t)
	c := realcluster.Start(t, 1)
	script := c.Command("sh", "-c", hybridShares)
	script.Dir = t.TempDir()
	script.Env = c.Env("NODE="+c.Nodes[0].Endpoint, "DATA="+c.Nodes[0].DataDir, "READER="+manual.Path(t, "examples/read-backup/read_backup.py"))
	wantBytes(t, "the plaintext", succeed(t, script, nil), []byte("hello\n"))
}
