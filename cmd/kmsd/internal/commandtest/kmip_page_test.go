package commandtest

import (
	"context"
	"crypto/elliptic"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/credentials"
	awskms "github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/test/kit/fakeissuer"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/sweep"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// TestKMIPPage runs the kmsd commands of the page, and then uses the files of its clients.
func TestKMIPPage(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		commands := regexp.MustCompile(`(?m)^(?:\$ )?kmsd ((?:dev|kmip) [^>\n]*)`).FindAllStringSubmatch(manual.Read(t, manual.KMIP), -1)
		n := &kmipNode{testNode: &testNode{machine: newSimulatedMachine(t), dir: t.TempDir()}}
		n.startDev(strings.Fields(commands[0][1]))
		n.createKeyAlias("alias/databases")
		for _, command := range commands[1:] {
			args := n.inDirectory(strings.Fields(command[1]))
			if args[2] == "revoke" {
				args = append(args, "--yes") // a reader confirms it on the terminal
			}
			n.must(args...)
		}
		n.kmip = "127.0.0.1:5696"
		id, err := n.connect(filepath.Join(n.dir, "orders-db")).create()
		if err != nil {
			t.Fatal(err)
		}
		n.kmip = "127.0.0.1:5698" // the third node
		for client, want := range map[string]bool{"orders-db-new": true, "orders-replica": false, "gateway": false} {
			if _, err := n.connect(filepath.Join(n.dir, client)).get(id); (err == nil) != want {
				t.Errorf("%s: got %v, want success: %t", client, err, want)
			}
		}
	})
}

// startDev runs kmsd dev until the test ends, and sets the variables that it prints.
func (n *kmipNode) startDev(args []string) {
	ctx, cancel := context.WithCancel(context.Background())
	var out testtext.Buffer
	p, ended := n.process(&out, n.t.Output()), make(chan int)
	go func() { ended <- run(ctx, args, p) }()
	n.t.Cleanup(func() {
		cancel()
		<-ended
	})
	until(n.t, "kmsd dev", func() bool { return len(out.Bytes()) > 0 })
	for _, variable := range strings.Fields(string(out.Bytes()))[1:] {
		name, value, _ := strings.Cut(variable, "=")
		n.env[name] = value
	}
	n.env["AWS_ENDPOINT_URL_KMS"] = n.env["AWS_ENDPOINT_URL"]
}

// createKeyAlias stands in for the page's kmsd key create.
func (n *kmipNode) createKeyAlias(name string) {
	n.createAlias(awskms.New(awskms.Options{
		BaseEndpoint: new(n.env["AWS_ENDPOINT_URL"]), Region: n.env["AWS_REGION"], HTTPClient: &http.Client{Transport: n.transport()},
		Credentials: credentials.NewStaticCredentialsProvider(n.env["AWS_ACCESS_KEY_ID"], n.env["AWS_SECRET_ACCESS_KEY"], ""),
	}), name)
}

// inDirectory makes a command use the test's directory instead of the current one, and a fast key type.
func (n *kmipNode) inDirectory(args []string) []string {
	if args[1] != "client" || args[2] != "create" && args[2] != "renew" {
		return args
	}
	if i := slices.Index(args, "--csr"); i >= 0 {
		csr, err := kmipcert.NewRequest(fakeissuer.NewECKey(n.t, elliptic.P256()), "123456789012", args[3])
		if err != nil {
			n.t.Fatal(err)
		}
		args[i+1] = n.writeFile([]byte(csr), n.dir, args[i+1])
	}
	dir := args[3]
	if i := slices.Index(args, "--out"); i >= 0 {
		dir = args[i+1]
		args = slices.Delete(args, i, i+2)
	}
	return append(args, "--key-type=ecdsa", "--out", filepath.Join(n.dir, dir))
}
