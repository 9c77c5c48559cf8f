//go:build keep

package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/fakeproxy"
)

// The HSM of the kept clusters.
const (
	keptHSM         = "cluster-kept2345672"
	keptHSMPassword = "the-password"
)

// keptModule creates a token of SoftHSM, and returns the environment in which nodes use it as
// keptHSM.
func keptModule(t *testing.T) (env []string) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		must(t, "writing "+name, 0, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	conf := "SOFTHSM2_CONF=" + write("softhsm2.conf", "directories.tokendir = "+t.TempDir()+"\n")
	printed(t, dir, "env", conf, "softhsm2-util", "--init-token", "--free", "--label", "kept", "--pin", "123456", "--so-pin", "654321")
	token := "pkcs11:token=kept?module-path=/usr/lib/softhsm/libsofthsm2.so&pin-source=file:" + write("pin", "123456")
	clusters := fmt.Sprintf("%s: {token: '%s', account: '111122223333', password: %s}", keptHSM, token, keptHSMPassword)
	return []string{conf, "KMSD_HSM_CLUSTERS=" + write("clusters.yaml", clusters)}
}

// customStores creates a custom key store of each type, with a key.
func (k *keeper) customStores() {
	const service = "com.amazonaws.vpce.us-east-1.vpce-svc-kept"
	route, dir := fakeproxy.Start(k.t).Route(), k.t.TempDir()
	routes := fmt.Sprintf("%s: {addresses: ['%s'], roots: roots.pem, service: %s}", route.Name, route.Addresses[0], service)
	must(k.t, "writing the roots", 0, os.WriteFile(filepath.Join(dir, "roots.pem"), []byte(route.Roots), 0o600))
	must(k.t, "writing the routes", 0, os.WriteFile(filepath.Join(dir, "routes.yaml"), []byte(routes), 0o600))
	k.f.ok(k.f.members[0].admin("config", "set", "xks.routes="+filepath.Join(dir, "routes.yaml")))
	external := k.do("CreateCustomKeyStore", obj{
		"CustomKeyStoreName": "kept", "CustomKeyStoreType": "EXTERNAL_KEY_STORE",
		"XksProxyConnectivity": "VPC_ENDPOINT_SERVICE", "XksProxyVpcEndpointServiceName": service,
		"XksProxyUriEndpoint": "https://" + route.Name, "XksProxyUriPath": "/kms/xks/v1",
		"XksProxyAuthenticationCredential": obj{"AccessKeyId": strings.Repeat("A", 20), "RawSecretAccessKey": strings.Repeat("a", 43)},
	})
	k.keyInStore(external, obj{"Origin": "EXTERNAL_KEY_STORE", "XksKeyId": "kept"})
	k.keyInStore(k.hsmStore(k.regions[0]), obj{"Origin": "AWS_CLOUDHSM"})
}

func (k *keeper) hsmStore(region string) (store obj) {
	return k.must(k.root, region, "CreateCustomKeyStore", obj{
		"CustomKeyStoreName": "hsm", "CloudHsmClusterId": keptHSM, "KeyStorePassword": keptHSMPassword, "TrustAnchorCertificate": "none",
	})
}

// keyInStore creates a key and then disconnects its store, so that nodes which open the archive
// dial nothing.
func (k *keeper) keyInStore(store, key obj) {
	k.do("ConnectCustomKeyStore", store)
	key["CustomKeyStoreId"] = store["CustomKeyStoreId"]
	id := k.newKey(key)
	delete(k.early, id) // its last use may not reach the state before the nodes stop
	sealed := k.encrypt(id, "in a custom key store")
	k.do("DisconnectCustomKeyStore", store)
	k.use(false, k.root, k.regions[0], "Decrypt", obj{"CiphertextBlob": sealed})
}

// logStores creates, changes and deletes key stores of both directions.
func (k *keeper) logStores() {
	m := k.f.members[0]
	key := k.do("DescribeKey", obj{"KeyId": "alias/kept/log"})["KeyMetadata"].(obj)["Arn"].(string)
	k.f.ok(m.admin("xks", "create", "gone", "--key", key))
	k.f.ok(m.admin("xks", "delete", "gone", "--yes"))
	k.f.ok(m.admin("xks", "set", "kept", "--rate", "1800"))
	k.f.ok(m.admin("xks", "rotate", "kept"))

	k.must(k.root, k.regions[1], "DeleteCustomKeyStore", k.hsmStore(k.regions[1]))
	hsm := k.do("DescribeCustomKeyStores", obj{"CustomKeyStoreName": "hsm"})["CustomKeyStores"].([]any)[0].(obj)
	k.keyInStore(obj{"CustomKeyStoreId": hsm["CustomKeyStoreId"]}, obj{"Origin": "AWS_CLOUDHSM", "Description": "of the log"})
}
