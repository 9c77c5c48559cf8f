package commandtest

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/test/kit/fakeproxy"
	"github.com/kmsd/kmsd/test/kit/testkit"
	"github.com/kmsd/kmsd/test/kit/testtext"
)

// TestCustomKeyStore sets a route as an operator does, and uses it with the AWS SDK. The node has
// its real 250 ms timeout, so calls that reach the proxy are retried until they succeed.
func TestCustomKeyStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newSimulatedNode(t)
		route := fakeproxy.StartOn(t, n.listen()).Route()
		n.init()
		n.serve()
		n.asRoot()
		file := testtext.WriteFile(t, "XKS.example.com: {addresses: ['"+route.Addresses[0]+"'], roots: proxy.pem}\n")
		if err := os.WriteFile(filepath.Join(filepath.Dir(file), "proxy.pem"), []byte(route.Roots), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := n.configJSON("config", "set", "xks.routes="+file).Routes; len(got) != 1 || got[0].Name != route.Name {
			t.Fatalf("got %+v", got)
		}
		ctx, client := t.Context(), n.kms()
		store := eventually(t, func() (*awskms.CreateCustomKeyStoreOutput, error) {
			return client.CreateCustomKeyStore(ctx, &awskms.CreateCustomKeyStoreInput{
				CustomKeyStoreName: new("a"), CustomKeyStoreType: types.CustomKeyStoreTypeExternalKeyStore, XksProxyConnectivity: types.XksProxyConnectivityTypePublicEndpoint,
				XksProxyUriEndpoint: new("https://xks.example.com"), XksProxyUriPath: new("/kms/xks/v1"),
				XksProxyAuthenticationCredential: &types.XksProxyAuthenticationCredentialType{AccessKeyId: new(fakeproxy.KeyID), RawSecretAccessKey: new(fakeproxy.Secret)},
			})
		}).CustomKeyStoreId
		key := eventually(t, func() (*awskms.CreateKeyOutput, error) {
			_, _ = client.DisconnectCustomKeyStore(ctx, &awskms.DisconnectCustomKeyStoreInput{CustomKeyStoreId: store}) // if it has failed
			if _, err := client.ConnectCustomKeyStore(ctx, &awskms.ConnectCustomKeyStoreInput{CustomKeyStoreId: store}); err != nil {
				return nil, err
			}
			return client.CreateKey(ctx, &awskms.CreateKeyInput{Origin: types.OriginTypeExternalKeyStore, CustomKeyStoreId: store, XksKeyId: new("k")})
		}).KeyMetadata
		blob := eventually(t, func() (*awskms.EncryptOutput, error) {
			return client.Encrypt(ctx, &awskms.EncryptInput{KeyId: key.KeyId, Plaintext: []byte("hello")})
		}).CiphertextBlob
		n.rotateAndVerify()
		opened := eventually(t, func() (*awskms.DecryptOutput, error) {
			return client.Decrypt(ctx, &awskms.DecryptInput{CiphertextBlob: blob})
		})
		if string(opened.Plaintext) != "hello" || *key.XksKeyConfiguration.Id != "k" {
			t.Errorf("got %q of %+v", opened.Plaintext, key)
		}
		if _, err := client.UpdateCustomKeyStore(ctx, &awskms.UpdateCustomKeyStoreInput{CustomKeyStoreId: store, NewCustomKeyStoreName: new("b")}); err != nil {
			t.Error(err)
		}
		list, err := client.DescribeCustomKeyStores(ctx, &awskms.DescribeCustomKeyStoresInput{CustomKeyStoreName: new("b")})
		if err != nil || list.CustomKeyStores[0].ConnectionState != types.ConnectionStateTypeConnected {
			t.Errorf("got %+v, %v", list, err)
		}
		_, err = client.DeleteCustomKeyStore(ctx, &awskms.DeleteCustomKeyStoreInput{CustomKeyStoreId: store})
		if _, ok := errors.AsType[*types.CustomKeyStoreHasCMKsException](err); !ok {
			t.Errorf("got %v", err)
		}
	})
}

// rotateAndVerify rotates the root key, then creates a backup and decrypts all of its secrets.
func (n *testNode) rotateAndVerify() {
	n.t.Helper()
	const anything = `(?s).*`
	path := filepath.Join(n.dir, "backup")
	n.want(cli.ExitOK, anything, anything, "rotate-root")
	until(n.t, "the root key to be rotated", func() bool {
		got := n.ask("status", "--json")
		return got.code == cli.ExitOK && !strings.Contains(got.out, "rootKeyRotation")
	})
	n.want(cli.ExitOK, anything, anything, "backup", "create", "-o", path)
	if got := runCLI(n.t, "backup", "verify", path, "--recovery-identity", testtext.WriteFile(n.t, n.created.RecoveryIdentity)); got.code != cli.ExitOK {
		n.t.Errorf("verify: %+v", got)
	}
}

func eventually[T any](t *testing.T, call func() (T, error)) (out T) {
	t.Helper()
	var err error
	if !testkit.Eventually(func() bool { out, err = call(); return err == nil }) {
		t.Fatal(err)
	}
	return out
}
