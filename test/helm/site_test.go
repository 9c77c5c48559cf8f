//go:build slow

package helm_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/bucket"
	"github.com/kmsd/kmsd/test/kit/manual"
	"github.com/kmsd/kmsd/test/kit/realcluster"
)

// prelude replaces the two commands of kubectl that need a real kubelet, and answers kmsd's questions.
//
// It also waits for deletions itself. kubectl 1.34 can wait forever for a pod that its StatefulSet has
// already replaced: https://github.com/kubernetes/kubernetes/issues/135562.
const prelude = `kubectl() {
	case $1 in
	logs) cat "` + work + `/pods/$NAMESPACE.$2/log" ;;
	exec) [[ $2 != -i ]] || shift; sh "` + work + `/pods/$NAMESPACE.$2/exec" "${@:4}" ;;
	delete)
		command kubectl "$@" --wait=false || return
		while [[ $(command kubectl get pods,pvc --output 'jsonpath={..deletionTimestamp}') == *Z* ]]; do sleep 0.2; done ;;
	*) command kubectl "$@" ;;
	esac
}
exec < <(yes yes 2>/dev/null)`

// A site is a namespace, and the workstation of its operator.
type site struct {
	*kubelet
	t         *testing.T
	namespace string
	shell     manual.Shell
	outer     *outerCluster
	bucket    *bucket.Store
}

func newSite(t *testing.T, k *kubelet, outer *outerCluster, namespace string) *site {
	s := &site{kubelet: k, t: t, namespace: namespace, outer: outer, bucket: bucket.Serve(t)}
	dir := t.TempDir()
	check(t, os.WriteFile(dir+"/kubeconfig", []byte(kubeconfig), 0o600))
	check(t, os.Symlink(manual.Path(t, "deploy"), dir+"/deploy"))
	s.shell = manual.Shell{
		Dir: dir, Prelude: prelude,
		Env: []string{
			"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "HOME=" + dir, "KUBECONFIG=" + dir + "/kubeconfig",
			"NAMESPACE=" + namespace, "AWS_EC2_METADATA_DISABLED=true",
		},
		Replace: []string{"namespace kmsd", "namespace " + namespace, "example-backups", bucket.Name},
	}
	t.Cleanup(s.showLogs)
	return s
}

func (s *site) showLogs() {
	for _, p := range s.podsIn(s.namespace, func(*pod) bool { return s.t.Failed() }) {
		log := p.log()
		s.t.Logf("end of the log of %s at %s:\n%s", p.Metadata.Name, p.ip, log[max(0, len(log)-3000):])
	}
}

// follow runs the commands of one of the page's sections.
func (s *site) follow(heading string) {
	s.t.Helper()
	s.runSteps(s.steps(heading))
}

func (s *site) steps(heading string) []manual.Step {
	return manual.Steps(manual.Section(s.t, manual.Kubernetes, heading))
}

func (s *site) runSteps(steps []manual.Step) {
	s.t.Helper()
	s.shell.Run(s.t, steps)
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// saveBackup writes kmsd.backup on the workstation, with the page's command.
func (s *site) saveBackup() {
	s.t.Helper()
	s.runSteps(slices.DeleteFunc(s.steps("Values"), func(step manual.Step) bool { return !strings.Contains(step.Command, "backup create") }))
}

// install follows the page, with more flags for helm install. Before that command it runs before.
func (s *site) install(before, flags string) {
	s.t.Helper()
	s.runInstall(before, flags)
	s.wantVoters(3)
}

func (s *site) runInstall(before, flags string) {
	s.t.Helper()
	s.writeBucketVariables()
	steps := s.steps("Install")
	i := slices.IndexFunc(steps, installsChart)
	steps[i].Command = before + "\n" + strings.TrimSpace(steps[i].Command) + " " + flags + "\n"
	s.runSteps(steps)
}

func installsChart(step manual.Step) bool { return strings.HasPrefix(step.Command, "helm install") }

func (s *site) try(script string) (string, error) {
	cmd := exec.CommandContext(s.t.Context(), "bash", "-e", "-o", "pipefail", "-c", prelude+"\n"+script)
	cmd.Dir, cmd.Env = s.shell.Dir, s.shell.Env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *site) sh(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

func (s *site) wantFailure(script, message string) {
	s.t.Helper()
	if out, err := s.try(script); err == nil || !strings.Contains(out, message) {
		s.t.Errorf("%s: got %v and %s, want a failure with %q", script, err, out, message)
	}
}

func (s *site) current() []*pod {
	return s.podsIn(s.namespace, func(p *pod) bool { return !p.gone.Load() })
}

func (s *site) readyPods() []*pod {
	return s.podsIn(s.namespace, func(p *pod) bool { return p.ready.Load() })
}

// pod returns the newest pod of that name, or nil.
func (s *site) pod(name string) *pod {
	pods := s.podsIn(s.namespace, func(p *pod) bool { return p.Metadata.Name == name && !p.gone.Load() })
	if len(pods) == 0 {
		return nil
	}
	return pods[len(pods)-1]
}

func (s *site) awaitLog(name, text string) {
	s.t.Helper()
	realcluster.Until(s.t, name+" to log "+text, func() bool {
		p := s.pod(name)
		return p != nil && strings.Contains(p.log(), text)
	})
}

type member struct{ MemberID, Name, Role string }

func (s *site) members() []member {
	var out struct{ Members []member }
	text, _ := s.try("kubectl exec kmsd-1 -- kmsd members --json 2>/dev/null")
	_ = json.Unmarshal([]byte(text), &out) // there are none while the node does not answer
	return out.Members
}

// wantVoters waits until that many pods are ready, and their nodes are the only members.
func (s *site) wantVoters(n int) (members []member) {
	s.t.Helper()
	realcluster.Until(s.t, "the voters", func() bool {
		if len(s.readyPods()) != n {
			return false
		}
		members = s.members()
		return len(members) == n && !slices.ContainsFunc(members, func(m member) bool { return m.Role != "voter" && m.Role != "leader" })
	})
	return members
}

func (s *site) marker() configMap {
	s.t.Helper()
	var marker configMap
	check(s.t, s.api.get(resource(s.namespace, "configmaps", "kmsd-cluster"), &marker))
	return marker
}

// kept identifies the objects that neither an upgrade nor an uninstall may replace.
func (s *site) kept() string {
	return s.sh("kubectl get secret/kmsd-seal configmap/kmsd-cluster pvc/data-kmsd-{0,1,2} -o jsonpath='{.items[*].metadata.uid}'")
}

func (s *site) read(name string) string {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.shell.Dir, name))
	check(s.t, err)
	return string(text)
}
