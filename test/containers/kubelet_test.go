//go:build slow && kubelet

package containers_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// oneHost lets three pods share the guest.
const oneHost = "--set antiAffinity=preferred "

// bucketFlags are those of the page's installation. The guest has no bucket.
const bucketFlags = "--set backup.url=s3://example-backups/kmsd --set 'envFrom[0].secretRef.name=kmsd-bucket'"

// kubeletStages build on each other. A client writes during all of them.
var kubeletStages = []struct {
	name string
	run  func(*kubeHost)
}{
	{"install", (*kubeHost).install},
	{"service account", (*kubeHost).admitServiceAccount},
	{"login in a pod", (*kubeHost).logInToPod},
	{"deleted pod", (*kubeHost).deleteLeader},
	{"deleted volume", (*kubeHost).deleteVolume},
	{"older volume", (*kubeHost).restoreOlderVolume},
	{"reboot", (*kubeHost).rebootHost},
	{"previous build", (*kubeHost).installPrevious},
	{"upgrade", (*kubeHost).upgrade},
	{"finished upgrade", (*kubeHost).finishUpgrade},
}

// TestKubelet follows the Helm chart's page with a real kubelet, containerd, kube-proxy and CoreDNS.
func TestKubelet(t *testing.T) {
	h := newKubeHost(t)
	for _, stage := range kubeletStages {
		stage.run(h)
		h.checkLedger()
		if t.Failed() {
			t.Fatalf("stage failed: %s", stage.name)
		}
		t.Logf("stage passed: %s", stage.name)
	}
}

func (h *kubeHost) install() {
	h.run("touch bucket.env")
	wantText(h.T, h.follow("Install", bucketFlags, "--set backup.url=none", "--wait", oneHost+"--wait"), "3 of 3 voters")
	h.startLedger()
}

func (h *kubeHost) admitServiceAccount() {
	const connect, read = "Connect from your workstation", "Let a pod read a secret"
	h.run("(" + strings.TrimSpace(manual.Block(h, h.section(connect), "sh")) + " >forward.log 2>&1 &)")
	h.await("grep Forwarding forward.log")
	h.follow(connect)
	h.writeFile("issuer.yaml", manual.Block(h, h.section(read), "yaml"))
	roleARN := regexp.MustCompile(`arn:aws:iam::\d+:role/[\w/-]+`)
	role := roleARN.FindString(h.follow(read))

	_, example, _ := strings.Cut(manual.Section(h, manual.Federation, "Kubernetes"), "```yaml\nspec:\n")
	example, _, _ = strings.Cut(example, "```")
	example = strings.NewReplacer(
		"https://kms.example.com", "https://kmsd.kmsd.svc",
		"payments/api", "kmsd:"+version(h.T)+"\n    args: [secret, get, payments/password]",
	).Replace(roleARN.ReplaceAllString(example, role))
	h.writeFile("pod.yaml", "apiVersion: v1\nkind: Pod\nmetadata: {generateName: api-}\nspec:\n  restartPolicy: Never\n"+example)
	h.run("kubectl create namespace payments && kubectl -n payments create serviceaccount api")
	h.run("kubectl -n payments create configmap kmsd-ca --from-file=ca.pem=kmsd-ca.pem")
	wantText(h.T, h.readSecretAs("api"), "swordfish")
	wantText(h.T, h.readSecretAs("default"), "Not authorized to perform sts:AssumeRoleWithWebIdentity\n  Check that the role exists")
}

// readSecretAs runs the application's pod with a service account, and returns its log.
func (h *kubeHost) readSecretAs(account string) string {
	pod := h.run("sed 's/serviceAccountName: api/serviceAccountName: " + account + "/' pod.yaml | kubectl -n payments create -o name -f -")
	h.await("kubectl -n payments get " + pod + " | grep -E 'Completed|Error'")
	return h.run("kubectl -n payments logs " + pod)
}

// logInToPod checks that the chart's writable directory is in the home that the container runtime assigns.
func (h *kubeHost) logInToPod() {
	_, repair, _ := strings.Cut(h.section("If a volume was restored from a snapshot"), "### Bring back the newer writes")
	login := manual.Steps(repair)[:2]
	for _, step := range login {
		h.run(step.Command)
	}
	wantText(h.T, h.run("kubectl exec kmsd-2 -- kmsd secret get payments/password --profile repair"), "swordfish")
}

func (h *kubeHost) deleteLeader() {
	h.run("kubectl delete pod $(kubectl exec kmsd-0 -- kmsd members | grep -w leader | grep -o ' kmsd-[012] ')")
}

func (h *kubeHost) deleteVolume() {
	h.follow("Replace a lost volume")
	h.await("kubectl logs kmsd-0 | grep 'this pod has joined the cluster'")
}

func (h *kubeHost) restoreOlderVolume() {
	older := h.run("copy-volume kmsd-1")
	h.checkLedger() // the pod now has writes that the copy lacks
	h.run("kubectl delete pvc/data-kmsd-1 pod/kmsd-1")
	h.await("kubectl get pvc/data-kmsd-1 | grep -w " + older)
	h.await("kubectl logs kmsd-1 | grep 'this node is resyncing from the leader'")
}

func (h *kubeHost) rebootHost() {
	h.reboot()
	h.startLedger()
	h.awaitVoters()
	h.awaitWrite()
	h.run(">failed") // writes may fail while all pods are down
	wantText(h.T, h.readSecretAs("api"), "swordfish")
}

// installPrevious replaces the cluster and its ledger with new ones, from the previous chart and image.
func (h *kubeHost) installPrevious() {
	h.run("systemctl stop ledger && rm attempted acknowledged failed recovery.txt root.ini")
	h.follow("Uninstall")
	h.run("kubectl delete namespace kmsd")
	h.follow("Install", "deploy/", "previous/", bucketFlags, "--set backup.url=none", "--wait", oneHost+"--set image.tag=previous --wait")
	h.startLedger()
}

func (h *kubeHost) clusterVersion() string {
	return h.run(`kubectl exec kmsd-0 -- kmsd status | grep -oP '^Cluster version +\K\d+'`)
}

func (h *kubeHost) upgrade() {
	before := h.clusterVersion()
	h.follow("Upgrade", "0.2.0", version(h.T))
	images := h.run("kubectl get pods -o jsonpath='{.items[*].status.containerStatuses[*].image}'")
	if strings.Count(images, ":"+version(h.T)) != 3 {
		h.Errorf("the pods run %s, want the new image in all three", images)
	}
	if after := h.clusterVersion(); after != before {
		h.Errorf("the cluster version is %s, want it held at %s", after, before)
	}
}

func (h *kubeHost) finishUpgrade() {
	before := h.clusterVersion()
	h.follow("Finish the upgrade")
	h.checkLedger()
	if h.clusterVersion() == before {
		h.Errorf("the cluster version is still %s", before)
	}
}
