package integration_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/archives"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testhost"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// These tests run read_backup.py, which was written from docs/reference/formats.md alone. If a change
// to kmsd breaks them, it also breaks that page and other people's readers.

const (
	readerDir    = "examples/read-backup"
	debianPython = "/usr/bin/python3"
)

func needReader(t *testing.T) {
	t.Helper()
	sweep.Long(t)
	err := exec.Command("age-keygen", "-pq").Run()
	if err != nil || exec.Command(debianPython, "-c", "import cbor2, cryptography").Run() != nil {
		testhost.Lacks(t, "age 1.3 or later, and the packages python3-cbor2 and python3-cryptography")
	}
}

// A reading is the input of read_backup.py.
type reading struct {
	backup, identity, ciphertext []byte
	context                      map[string]string
}

func (r reading) run(t *testing.T) result {
	t.Helper()
	dir := t.TempDir()
	var args []string
	for i, content := range [][]byte{r.backup, r.identity, r.ciphertext} {
		path := filepath.Join(dir, fmt.Sprint(i))
		must(t, "writing the reader's input", 0, os.WriteFile(path, content, 0o600))
		args = append(args, path)
	}
	for key, value := range r.context {
		args = append(args, key+"="+value)
	}
	return runOnce(t, debianPython, nil, slices.Insert(args, 0, manual.Path(t, readerDir+"/read_backup.py"))...)
}

func (r reading) wantPlaintext(t *testing.T, want string) {
	t.Helper()
	if got := r.run(t); got.code != 0 || got.stdout != want || got.stderr != "" {
		t.Errorf("got %+v, want %q", got, want)
	}
}

func (r reading) wantRefusal(t *testing.T, reason string) {
	t.Helper()
	got := r.run(t)
	if got.code != 1 || got.stdout != "" || strings.Count(got.stderr, "\n") != 1 || !strings.Contains(got.stderr, reason) {
		t.Errorf("got %+v, want one line with %q", got, reason)
	}
}

func contentOf(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, "reading a file", 0, err)
	return content
}

func sampleFile(t *testing.T, name string) []byte {
	t.Helper()
	return contentOf(t, manual.Path(t, readerDir+"/"+name))
}

func sampleReading(t *testing.T) reading {
	t.Helper()
	return reading{
		sampleFile(t, "sample.backup"), sampleFile(t, "sample-identity.txt"), sampleFile(t, "sample.ciphertext"),
		map[string]string{"order": "1042", "purpose": "sample"},
	}
}

// sampleShares returns the lines with the sample's three shares.
func sampleShares(t *testing.T) [][]byte {
	t.Helper()
	return slices.Collect(bytes.Lines(sampleFile(t, "sample-shares.txt")))[1:]
}

func TestReaderDecryptsSample(t *testing.T) {
	needReader(t)
	t.Parallel()
	command := exec.CommandContext(t.Context(), "./read_backup.py", "sample.backup", "sample-identity.txt", "sample.ciphertext", "order=1042", "purpose=sample")
	command.Dir = manual.Path(t, readerDir)
	if out, err := command.CombinedOutput(); err != nil || string(out) != "hello\n" {
		t.Errorf("got %q, %v", out, err)
	}
	if shown := "$ " + strings.Join(command.Args, " ") + "\nhello\n"; !strings.Contains(manual.Read(t, "docs/reference/formats.md"), shown) {
		t.Errorf("the manual does not show %q", shown)
	}
	r, shares := sampleReading(t), sampleShares(t)
	pasted := bytes.ReplaceAll(bytes.ToLower(shares[0]), []byte("-"), []byte("\r\n> "))
	for _, given := range [][][]byte{shares, shares[:2], shares[1:], {shares[2], pasted}} {
		r.identity = slices.Concat(given...)
		r.wantPlaintext(t, "hello\n")
	}
	printed := strings.ReplaceAll(string(sampleFile(t, "sample-identity.txt")), "AGE-", "  recovery identity   AGE-")
	for _, saved := range testtext.Encodings(printed) {
		r.identity = saved
		r.wantPlaintext(t, "hello\n")
	}
}

// flipped returns a copy of data with one changed bit.
func flipped(data []byte, at int) []byte {
	data = slices.Clone(data)
	data[at] ^= 1
	return data
}

// withChecksum returns a backup whose unkeyed checksum is right again.
func withChecksum(backup []byte) []byte {
	body := backup[:len(backup)-sha256.Size]
	sum := sha256.Sum256(body)
	return slices.Concat(body, sum[:])
}

func TestReaderRefusesBadInput(t *testing.T) {
	needReader(t)
	t.Parallel()
	shares := sampleShares(t)
	otherIdentity, err := exec.CommandContext(t.Context(), "age-keygen").Output()
	must(t, "age-keygen", 0, err)
	const algorithmAt, materialAt = 1, 19
	for _, c := range []struct {
		name, reason string
		change       func(*reading)
	}{
		{"other identity", "identity", func(r *reading) { r.identity = otherIdentity }},
		{"one share", "too few", func(r *reading) { r.identity = shares[0] }},
		{"one share twice", "too few", func(r *reading) { r.identity = slices.Concat(shares[0], shares[0]) }},
		{"mistyped share", "mistyped", func(r *reading) { r.identity = slices.Concat(shares[0], flipped(shares[1], 20)) }},
		{"other context", "context", func(r *reading) { r.context["order"] = "1043" }},
		{"no context", "context", func(r *reading) { r.context = nil }},
		{"changed ciphertext", "damaged", func(r *reading) { r.ciphertext = flipped(r.ciphertext, len(r.ciphertext)-1) }},
		{"unknown material", "material", func(r *reading) { r.ciphertext = flipped(r.ciphertext, materialAt) }},
		{"custom key store", "custom key store", func(r *reading) { r.ciphertext[algorithmAt] = 'X' }},
		{"no backup", "not a kmsd backup", func(r *reading) { r.backup = r.ciphertext }},
		{"truncated backup", "damaged", func(r *reading) { r.backup = r.backup[:len(r.backup)-1] }},
		{"forged state", "damaged", func(r *reading) { r.backup = withChecksum(flipped(r.backup, len(r.backup)/2)) }},
		{"forged header", "does not match its seal", func(r *reading) {
			r.backup = withChecksum(bytes.Replace(r.backup, []byte(`"keys":1`), []byte(`"keys":2`), 1))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := sampleReading(t)
			c.change(&r)
			r.wantRefusal(t, c.reason)
		})
	}
}

// TestReaderDecryptsKeptBackups repeats the first Decrypt calls that each earlier version answered.
func TestReaderDecryptsKeptBackups(t *testing.T) {
	needReader(t)
	t.Parallel()
	for _, name := range archives.Archives(t) {
		if archives.Describe(t, name).Backup == nil || !strings.HasSuffix(name, "-single") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			readKeptBackup(t, archives.Unpack(t, name))
		})
	}
}

func readKeptBackup(t *testing.T, c *archives.Cluster) {
	backup := contentOf(t, filepath.Join(c.Dir, archives.BackupFile))
	identity := contentOf(t, filepath.Join(c.Dir, archives.IdentityFile))
	const enough = 2 // each run starts Python
	decrypted := 0
	for _, use := range c.Uses {
		if decrypted == enough {
			return
		}
		if use.Operation != "Decrypt" || use.Status != http.StatusOK {
			continue
		}
		var call struct {
			CiphertextBlob, Plaintext []byte
			EncryptionContext         map[string]string
			EncryptionAlgorithm       string
		}
		must(t, "reading the request", 0, json.Unmarshal([]byte(use.Body), &call))
		must(t, "reading the response", 0, json.Unmarshal([]byte(use.Answer), &call))
		inCustomKeyStore := call.CiphertextBlob[1] == 'X'
		if call.EncryptionAlgorithm == "SYMMETRIC_DEFAULT" && !inCustomKeyStore {
			reading{backup, identity, call.CiphertextBlob, call.EncryptionContext}.wantPlaintext(t, string(call.Plaintext))
			decrypted++
		}
	}
	if decrypted < enough {
		t.Errorf("the archive has only %d symmetric ciphertexts", decrypted)
	}
}
