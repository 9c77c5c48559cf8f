//go:build slow

package disks

import (
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	// The pages' example values.
	exampleUUID = "6f1c0b7e-52d4-4a39-9c1e-0d8a7b3e5f21"
	exampleARN  = "arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"

	recovery = "correct horse battery staple"
	// cheapKDF keeps cryptsetup from spending seconds on each passphrase.
	cheapKDF = "--pbkdf=pbkdf2 --pbkdf-force-iterations=1000"
)

func TestDisks(t *testing.T) {
	runAll(t, map[string]func(*testing.T, *realcluster.Cluster){
		"Lifecycle":     testLifecycle,
		"Refusals":      testRefusals,
		"CopiedToken":   testCopiedToken,
		"Crashes":       testCrashes,
		"UnlockService": testUnlockService,
		"MongoDB":       testMongoDB,
	})
}

// TestGuests has the tests that boot an emulated machine.
func TestGuests(t *testing.T) {
	runAll(t, map[string]func(*testing.T, *realcluster.Cluster){"Boot": testBoot, "Node": testNode})
}

// runAll runs all the tests at once. They share one cluster, and each has its own keys.
func runAll(t *testing.T, tests map[string]func(*testing.T, *realcluster.Cluster)) {
	c := realcluster.Start(t, 1, guest.HostAddress)
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(t, c) }) })
	}
	running.Wait()
}

// newImage has the packages of all guests, so that one image is built. The TSS libraries are those
// that kmsd's package recommends.
func newImage(t *testing.T) *guest.Image {
	t.Helper()
	return guest.NewImage(t, "cryptsetup-bin", "e2fsprogs", "libtss2-esys-3.0.2-0", "libtss2-rc0", "postgresql", "mariadb-server", "mariadb-backup", "nats-server", "sudo")
}

// codeBlocks returns the contents of a text's code blocks in one language.
func codeBlocks(text, language string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func contains(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Fatalf("want %q in:\n%s", want, text)
		}
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	return data
}

// emptyFile creates a sparse file.
func emptyFile(t *testing.T, path string, size int64) string {
	t.Helper()
	check(t, os.WriteFile(path, nil, 0o600))
	check(t, os.Truncate(path, size))
	return path
}
