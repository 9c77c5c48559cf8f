package archives

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// fileCluster is in the archive beside the nodes' directories.
const fileCluster = "kept.json"

// A Cluster describes a stopped cluster and its expected state.
type Cluster struct {
	// Dir is where it was unpacked.
	Dir string `json:"-"`
	// Version is the commit that wrote it.
	Version string
	// Made is when the cluster stopped. Keys with later due dates are unchanged only if the clock
	// is set to this time.
	Made  time.Time
	Nodes []Node
	// Root is the credential of the operator account's root user.
	Root Credential
	// Index and Digest are of the last state that was looked at.
	Index  uint64
	Digest string
	// Reads must be sent before Uses, which change their results.
	Reads, Uses []Exchange
	// The rest is absent from the archives of commits before 6085827.
	Backup   *Backup
	Usage    *Usage
	Logs     []Log
	Searches []Search
	// KMIP is absent from the archives of commits before 6c52dfa.
	KMIP *KMIPClient
	// Retirements and Authors are absent from the archives of commits before ebfba1f.
	Retirements []Retirement
	Authors     []Author
}

// A Retirement is a retired key material, with a ciphertext that needs it.
type Retirement struct {
	Region, KeyID, MaterialID string
	// Ciphertext and Plaintext are in base64.
	Ciphertext, Plaintext string
}

// An Author is the author of a secret's version.
type Author struct{ Account, Region, Secret, VersionID, Name string }

// A Node is a member: its data directory and its seal's key file, below Cluster.Dir.
type Node struct{ ID, Data, Seal string }

// A Credential signs requests.
type Credential struct{ AccessKeyID, SecretAccessKey, SessionToken string }

// archives returns the folder of the archives. They cannot be embedded, because they are not part
// of the module.
func archives(t testing.TB) fs.FS {
	t.Helper()
	return os.DirFS(manual.Path(t, "test/kit/archives/testdata"))
}

// Archives returns the names of the archived clusters.
func Archives(t testing.TB) []string {
	t.Helper()
	names, err := fs.Glob(archives(t), "*.tar.gz")
	check(t, err)
	if len(names) == 0 {
		t.Fatal("found no archives: they are in a clone of the repository, but not in the module download")
	}
	for i, name := range names {
		names[i] = strings.TrimSuffix(name, ".tar.gz")
	}
	return names
}

// Describe returns what is known about a kept cluster, without unpacking its files.
func Describe(t testing.TB, name string) *Cluster {
	t.Helper()
	archive, err := archives(t).Open(name + ".tar.gz")
	check(t, err)
	defer archive.Close()
	c := new(Cluster)
	check(t, decodeFirst(archive, c))
	return c
}

// Unpack extracts an archived cluster into a new directory.
func Unpack(t testing.TB, name string) *Cluster {
	t.Helper()
	c := &Cluster{Dir: t.TempDir()}
	archive, err := archives(t).Open(name + ".tar.gz")
	check(t, err)
	defer archive.Close()
	check(t, unpack(archive, c.Dir))
	text, err := os.ReadFile(filepath.Join(c.Dir, fileCluster))
	check(t, err)
	check(t, json.Unmarshal(text, c))
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.Data, n.Seal = filepath.Join(c.Dir, n.Data), filepath.Join(c.Dir, n.Seal)
	}
	return c
}

// Pack writes the archive of a cluster whose nodes have stopped. Their paths are below
// c.Dir.
func Pack(t testing.TB, archive string, c *Cluster) {
	t.Helper()
	packed := *c
	packed.Nodes = nil
	for _, n := range c.Nodes {
		data, err := filepath.Rel(c.Dir, n.Data)
		check(t, err)
		seal, err := filepath.Rel(c.Dir, n.Seal)
		check(t, err)
		packed.Nodes = append(packed.Nodes, Node{n.ID, data, seal})
	}
	text, err := json.MarshalIndent(packed, "", " ")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(c.Dir, fileCluster), text, 0o600))
	paths := []string{fileCluster}
	for _, n := range packed.Nodes {
		paths = append(paths, n.Data, n.Seal)
	}
	if c.Backup != nil {
		paths = append(paths, BackupFile, IdentityFile)
	}
	check(t, pack(archive, c.Dir, paths))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
