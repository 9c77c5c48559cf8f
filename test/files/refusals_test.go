package files_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/test/kit/testport"
)

var hello = []byte("hello\n")

func (c cluster) disabledKey(t *testing.T) {
	first, second := c.NewKey("alias/disabled-1"), c.NewKey("alias/disabled-2")
	message := succeed(t, c.Command("kmsd", "encrypt", "--key", first, "--key", second), hello)
	c.SetEnabled(first, false)
	wantBytes(t, "with the second key", succeed(t, c.Command("kmsd", "decrypt"), message), hello)
	fail(t, c.Command("kmsd", "encrypt", "--key", second, "--key", first), hello, first+" is disabled", "kmsd key enable")
	c.SetEnabled(second, false)
	fail(t, c.Command("kmsd", "decrypt"), message, first+" is disabled", second+" is disabled", "kmsd key enable")
}

func (c cluster) noPermission(t *testing.T) {
	key := c.NewKey("alias/denied")
	message := succeed(t, c.Command("kmsd", "encrypt", "--key", key, "--context", "app=two words"), hello)
	users, name := iam.NewFromConfig(c.AWSConfig(c.Nodes[0])), "ann"
	_, err := users.CreateUser(t.Context(), &iam.CreateUserInput{UserName: &name})
	must(t, err)
	created, err := users.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: &name})
	must(t, err)

	decrypt := c.Command("kmsd", "decrypt")
	decrypt.Env = c.Env("AWS_ACCESS_KEY_ID="+*created.AccessKey.AccessKeyId, "AWS_SECRET_ACCESS_KEY="+*created.AccessKey.SecretAccessKey)
	_, arguments, _ := strings.Cut(fail(t, decrypt, message, "no permission", "kmsd explain "), "kmsd explain ")

	explain := c.Command("bash", "-c", "kmsd explain "+arguments)
	if answer := succeed(t, explain, nil); !bytes.Contains(bytes.ToLower(answer), []byte("denied")) {
		t.Errorf("the suggested command prints:\n%s", answer)
	}
}

func (c cluster) alteredContext(t *testing.T) {
	message := succeed(t, c.Command("kmsd", "encrypt", "--key", c.NewKey("alias/context"), "--context", "app=billing"), hello)
	altered := bytes.Replace(message, []byte("billing"), []byte("payroll"), 1)
	fail(t, c.Command("kmsd", "decrypt", "--context", "app=payroll"), altered, "the encryption context is wrong")
}

func (c cluster) deadEndpoint(t *testing.T) {
	endpoints := "https://" + testport.Addr(t) + "," + c.Nodes[0].Endpoint
	message := succeed(t, c.Command("kmsd", "encrypt", "--endpoint", endpoints, "--key", c.NewKey("alias/failover")), hello)
	decrypt := c.Command("kmsd", "decrypt")
	decrypt.Env = c.Env("KMSD_ENDPOINT=" + endpoints)
	wantBytes(t, "decrypt", succeed(t, decrypt, message), hello)
}

func (c cluster) multiRegionKey(t *testing.T) {
	const region = "eu-west-1"
	created, err := c.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{MultiRegion: new(true)})
	must(t, err)
	primary := *created.KeyMetadata.Arn
	replicated, err := c.KMS().ReplicateKey(t.Context(), &kms.ReplicateKeyInput{KeyId: &primary, ReplicaRegion: new(region)})
	must(t, err)
	message := succeed(t, c.Command("kmsd", "encrypt", "--key", primary), hello)
	c.SetEnabled(primary, false)
	fail(t, c.Command("kmsd", "decrypt"), message, primary+" is disabled")
	wantBytes(t, "--region", succeed(t, c.Command("kmsd", "decrypt", "--region", region), message), hello)
	wantBytes(t, "--key", succeed(t, c.Command("kmsd", "decrypt", "--key", *replicated.ReplicaKeyMetadata.Arn), message), hello)
}

// signals stops a decryption that has written plaintext and waits for more input.
func (c cluster) signals(t *testing.T) {
	message := succeed(t, c.Command("kmsd", "encrypt", "--key", c.NewKey("alias/signals")), randomBytes(16*kmsdFrame))
	for _, signal := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
		dir := t.TempDir()
		cmd := c.Command("kmsd", "decrypt", "-o", filepath.Join(dir, "out"))
		stdin, err := cmd.StdinPipe()
		must(t, err)
		must(t, cmd.Start())
		_, err = io.Copy(stdin, bytes.NewReader(message[:len(message)-1]))
		must(t, err)
		must(t, cmd.Process.Signal(signal))
		err = cmd.Wait()
		if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
			t.Errorf("%v: the command ends with %v and leaves %v", signal, err, left)
		}
	}
}
