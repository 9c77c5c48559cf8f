//go:build slow

package helm_test

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

const (
	apiPort = "6443"
	apiURL  = "https://" + hostIP + ":" + apiPort
	apiCA   = work + "/certs/apiserver.crt"

	kubeconfig = `apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "` + apiURL + `", certificate-authority: ` + apiCA + `}}]
users: [{name: admin, user: {token: admin-token}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
`
	controllers = "statefulset-controller,serviceaccount-controller,root-ca-certificate-publisher-controller," +
		"garbage-collector-controller,persistentvolumeclaim-protection-controller,disruption-controller"
)

// An apiServer is called as the administrator.
type apiServer struct{ client *http.Client }

// startControlPlane starts etcd, the API server and the controllers that a StatefulSet needs.
func startControlPlane(t *testing.T) *apiServer {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	block := &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}
	check(t, os.WriteFile(work+"/accounts.key", pem.EncodeToMemory(block), 0o600))
	check(t, os.WriteFile(work+"/tokens.csv", []byte("admin-token,admin,1,system:masters\n"), 0o600))
	check(t, os.WriteFile(work+"/kubeconfig", []byte(kubeconfig), 0o600))
	startDaemon(t, "etcd --data-dir=etcd --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379")
	startDaemon(t, "kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address="+hostIP+" --advertise-address="+hostIP+
		" --secure-port="+apiPort+" --cert-dir=certs --token-auth-file=tokens.csv --authorization-mode=RBAC"+
		" --service-account-issuer=https://kubernetes.example.com --service-account-key-file=accounts.key"+
		" --service-account-signing-key-file=accounts.key --service-cluster-ip-range=10.0.0.0/24 --endpoint-reconciler-type=none")
	api := new(apiServer)
	realcluster.Until(t, "the API server", func() bool {
		api.client = &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(apiCA), MaxIdleConnsPerHost: 32}}
		return api.get("/readyz", nil) == nil
	})
	startDaemon(t, "kube-controller-manager --kubeconfig=kubeconfig --leader-elect=false --secure-port=0 --root-ca-file="+apiCA+
		" --controllers="+controllers)
	return api
}

func startDaemon(t *testing.T, command string) {
	args := strings.Fields(command)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = work, []string{}
	realcluster.StartDaemon(t, cmd)
}

func trusting(caFile string) *tls.Config {
	text, _ := os.ReadFile(caFile) // without it, the handshake fails
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return &tls.Config{RootCAs: roots}
}

type object = map[string]any

func (a *apiServer) get(path string, out any) error { return a.call(http.MethodGet, path, nil, out) }

func (a *apiServer) call(method, path string, in object, out any) error {
	var body []byte
	if in != nil {
		body, _ = json.Marshal(in) // it has only maps, lists and scalars
	}
	request, err := http.NewRequest(method, apiURL+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer admin-token")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode/100 != 2:
		return fmt.Errorf("%s %s: %s", method, path, text)
	case err != nil || out == nil:
		return err
	}
	return json.Unmarshal(text, out)
}

func resource(namespace, kind, name string) string {
	return "/api/v1/namespaces/" + namespace + "/" + kind + "/" + name
}

// token requests a token for a service account. It is bound to the pod, unless that is nil.
func (a *apiServer) token(namespace, account, audience string, pod *metadata) (string, error) {
	spec := object{}
	if audience != "" {
		spec["audiences"] = []string{audience}
	}
	if pod != nil {
		spec["boundObjectRef"] = object{"apiVersion": "v1", "kind": "Pod", "name": pod.Name, "uid": pod.UID}
	}
	var out struct{ Status struct{ Token string } }
	err := a.call(http.MethodPost, resource(namespace, "serviceaccounts", account+"/token"), object{"spec": spec}, &out)
	return out.Status.Token, err
}
