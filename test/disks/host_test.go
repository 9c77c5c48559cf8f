//go:build slow

package disks

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/guest"
	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// A host is a guest with a TPM that runs a node from the Debian package.
type host struct {
	*testing.T
	image   *guest.Image
	options guest.Options
	machine *guest.Machine

	printed     string // by "kmsd setup --init"
	api         *realcluster.Cluster
	ciphertexts [][]byte // of cardNumber, each under its own key
}

func newHost(t *testing.T, binary string) *host {
	h := &host{T: t, image: newImage(t)}
	h.options = guest.Options{TPM: guest.NewTPM(t), Published: map[int]string{9400: testport.Addr(t)}}
	h.image.Copy(t, packDebian(t, binary), "/root/kmsd.deb")
	h.image.AddDisk(emptyFile(t, filepath.Join(t.TempDir(), "data"), 512<<20))
	return h
}

func (h *host) boot() {
	h.machine = h.image.Boot(h.T, h.options)
}

func (h *host) run(command string) string {
	h.Helper()
	return h.machine.Run(h.T, command)
}

// refused runs a command that must fail with a message.
func (h *host) refused(message, command string, answers ...guest.Answer) {
	h.Helper()
	out, code := h.machine.Try(h.T, command, answers...)
	if code == 0 {
		h.Fatalf("%s succeeded:\n%s", command, out)
	}
	contains(h.T, out, message)
}

// value returns what the first group of a regular expression matches in the output of the setup.
func (h *host) value(pattern string) string {
	h.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(h.printed)
	if match == nil {
		h.Fatalf("want %s in:\n%s", pattern, h.printed)
	}
	return match[1]
}

// connect prepares a client outside the guest, with the credential that the setup has printed.
func (h *host) connect() {
	ca := filepath.Join(h.TempDir(), "ca.pem")
	check(h.T, os.WriteFile(ca, []byte(h.run("cat "+h.value(`AWS_CA_BUNDLE, is (\S+)\.`))), 0o600))
	id, secret := h.value(`access key id +(\S+)`), h.value(`secret access key +(\S+)`)
	h.api = realcluster.Attach(h.T, "https://"+h.options.Published[9400], ca, id, secret)
}

// use encrypts under a new key, and decrypts everything that it has encrypted so far.
func (h *host) use() {
	h.Helper()
	ctx, cancel := context.WithTimeout(h.Context(), 5*time.Minute)
	defer cancel()
	client := h.api.KMS()
	created, err := client.CreateKey(ctx, &kms.CreateKeyInput{})
	check(h.T, err)
	encrypted, err := client.Encrypt(ctx, &kms.EncryptInput{KeyId: created.KeyMetadata.Arn, Plaintext: []byte(cardNumber)})
	check(h.T, err)
	h.ciphertexts = append(h.ciphertexts, encrypted.CiphertextBlob)
	for _, blob := range h.ciphertexts {
		decrypted, err := client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: blob})
		check(h.T, err)
		if string(decrypted.Plaintext) != cardNumber {
			h.Fatalf("decrypted %q", decrypted.Plaintext)
		}
	}
}

func (h *host) property(name string) string {
	h.Helper()
	return strings.TrimSpace(h.run("systemctl show --value --property " + name + " kmsd"))
}

// missing returns those of the NAME=PATTERN pairs that the unit does not match, and what it has instead.
func (h *host) missing(wanted []string) (missing []string, got string) {
	h.Helper()
	command := "systemctl show kmsd"
	for _, pair := range wanted {
		name, _, _ := strings.Cut(pair, "=")
		command += " -p " + name
	}
	got = h.run(command)
	has := func(pair string) bool { return regexp.MustCompile("(?m)^" + pair + "$").MatchString(got) }
	return slices.DeleteFunc(slices.Clone(wanted), has), got
}

func (h *host) wantUnit(wanted ...string) {
	h.Helper()
	if missing, got := h.missing(wanted); len(missing) > 0 {
		h.Fatalf("want %q, but the unit has:\n%s\n%s", missing, got, h.log())
	}
}

// awaitUnit waits until the unit has some properties at the same time.
func (h *host) awaitUnit(wanted ...string) {
	h.Helper()
	for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); time.Sleep(2 * time.Second) {
		if missing, _ := h.missing(wanted); len(missing) == 0 {
			return
		}
	}
	h.wantUnit(wanted...)
}

// log returns the unit's journal since the boot.
func (h *host) log() string {
	h.Helper()
	return h.run("journalctl --sync; journalctl --boot --unit kmsd --output cat")
}
