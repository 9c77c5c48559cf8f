//go:build slow

package helm_test

import (
	"io"
	"net/http"
	"strings"

	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// prerequisites are the objects that an operator may bring. The ServiceMonitor's definition has no
// schema, so the API server checks only its metadata.
const prerequisites = `head -c 32 /dev/urandom >seal.key
kubectl create secret generic own-seal --from-file=seal.key
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kmsd -addext "subjectAltName=DNS:kmsd.$NAMESPACE.svc" -keyout tls.key -out tls.crt
kubectl create secret tls own-tls --cert tls.crt --key tls.key
kubectl apply -f - <<END
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}
END
kubectl apply -f - <<END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {plural: servicemonitors, kind: ServiceMonitor}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
END
kubectl wait --for=condition=Established crd --all --timeout=5m`

func testOptions(s *site) {
	s.omitBucket("")
	s.install(prerequisites, "--set seal.existingSecret=own-seal,tls.existingSecret=own-tls,backup.existingClaim=backups"+
		",serviceMonitor.enabled=true,antiAffinity=preferred,podLabels.team=security,nodeSelector.disk=ssd,tolerations[0].operator=Exists"+
		",service.extraPorts[0].name=kmip,service.extraPorts[0].port=5696,service.type=NodePort,service.externalTrafficPolicy=Local"+
		",networkPolicy.apiFrom[0].podSelector.matchLabels.app=payments-app,account=123456789012")
	s.sh("cp tls.crt kmsd-ca.pem; grep 123456789012 root.ini")
	s.wantDecrypts(s.encrypt())
	s.wantFailure("kubectl get secret kmsd-seal", "not found")
	s.wantFailure("kubectl auth can-i create secrets --as system:serviceaccount:$NAMESPACE:kmsd", "no")
	s.sh("kubectl get service kmsd -o jsonpath='{.spec.externalTrafficPolicy}' | grep -x Local")
	s.checkMetrics()
	s.checkNetworkPolicy()
	s.sh("AWS_SHARED_CREDENTIALS_FILE=root.ini kmsd rotate-ca --data " + s.pod("kmsd-1").root() + "/var/lib/kmsd/node")
	realcluster.Until(s.t, "the next API CA in the ConfigMap", func() bool {
		return strings.Count(s.marker().Data["ca.crt"], "BEGIN CERTIFICATE") == 2
	})
	realcluster.Until(s.t, "an automatic backup", func() bool {
		_, err := s.try("kmsd backup verify --recovery-identity recovery.txt $(ls " + s.pod("kmsd-2").root() + "/var/backups/kmsd/*.backup | head -1)")
		return err == nil
	})
	s.checkBadValues()
	s.sh("helm template kmsd deploy/helm/kmsd --set bootstrap=false,backup.url=none,tls.existingSecret=a,tls.names[0]=kmip.example.com" +
		",extraEnv[0].name=KMSD_KMIP_LISTEN,extraEnv[0].value=:5696 | grep -A1 KMSD_KMIP_NAME | grep localhost,kmip.example.com")
}

func (s *site) checkMetrics() {
	selector := s.sh(`kubectl get servicemonitor kmsd -o go-template='{{range $k, $v := .spec.selector.matchLabels}}{{$k}}={{$v}},{{end}}'`)
	port := s.sh("kubectl get servicemonitor kmsd -o jsonpath='{.spec.endpoints[0].port}'")
	target := s.sh("kubectl get services -l " + strings.TrimSuffix(selector, ",") +
		` -o jsonpath='{.items[*].spec.ports[?(@.name=="` + port + `")].targetPort}'`)
	client := &http.Client{Transport: new(http.Transport)} // without a proxy
	response, err := client.Get("http://" + s.pod("kmsd-0").address(target) + "/metrics")
	check(s.t, err)
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), "\nkmsd_") {
		s.t.Errorf("the ServiceMonitor's target answers %.200s", text)
	}
}

func (s *site) checkNetworkPolicy() {
	const want = `9500 9500 9700: {"app.kubernetes.io/instance":"kmsd","app.kubernetes.io/name":"kmsd"};9400 5696: {"app":"payments-app"};9600: ;`
	got := s.sh(`kubectl get networkpolicy kmsd -o jsonpath='{range .spec.ingress[*]}{.ports[*].port}: {.from[*].podSelector.matchLabels};{end}'`)
	if got != want {
		s.t.Errorf("the network policy allows %s, want %s", got, want)
	}
}

func (s *site) checkBadValues() {
	const template = "helm template kmsd deploy/helm/kmsd "
	s.wantFailure(template, "kmsd kubernetes identity")
	for values, message := range map[string]string{
		"replicas=2":                          "replicas",
		"replicas=5,sites='{a,b,c,a,a}'":      "two of five",
		"replicas=5,nonVoters=1":              "3 replicas",
		"replica=3":                           "replica",
		"recoveryRecipient=AGE-SECRET-KEY-1":  "recoveryRecipient",
		"seal.existingSecret=a,seal.kmsKey=b": "only one of seal",
		"image.repository=kmsd:1":             "image.tag",
		"tls.names[0]=https://a":              "names",
		"account=1234":                        "account",
		"tls.existingSecret=a,tls.names[0]=b": "tls.names",
		"fullnameOverride=kms.example.com":    "fullnameOverride",
	} {
		s.wantFailure(template+"--set bootstrap=false,backup.url=none --set "+values, message)
	}
}
