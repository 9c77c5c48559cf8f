//go:build slow

package helm_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

// A pod is one process with its own network namespace and root directory.
type pod struct {
	podObject
	t         *testing.T
	api       *apiServer
	id, ip    string
	terminate context.CancelFunc

	ready, gone atomic.Bool
	namedEarly  atomic.Bool // its DNS name exists before it is ready
}

func (p *pod) path(subresource string) string {
	return resource(p.Metadata.Namespace, "pods", p.Metadata.Name+subresource)
}

func (p *pod) dir() string { return work + "/pods/" + p.id }

func (p *pod) log() string {
	text, _ := os.ReadFile(p.dir() + "/log") // it is empty before the first start
	return string(text)
}

// run restarts the pod's container until ctx is done, and then completes the pod's deletion.
func (p *pod) run(ctx context.Context) {
	if p.schedule(ctx) {
		if err := p.createSandbox(); err != nil && !p.deleted() {
			p.t.Errorf("starting %s: %v", p.path(""), err)
		}
		for ctx.Err() == nil {
			p.runContainer(ctx)
			sleep.For(ctx, time.Second)
		}
		p.removeSandbox()
	}
	p.gone.Store(true)
	options := object{"gracePeriodSeconds": 0, "preconditions": object{"uid": p.Metadata.UID}}
	_ = p.api.call(http.MethodDelete, p.path(""), options, nil) // a pod without a host is already gone
}

func (p *pod) deleted() bool {
	var now podObject
	return p.api.get(p.path(""), &now) != nil || now.Metadata != p.Metadata
}

// schedule assigns the pod to a host once its claims exist.
func (p *pod) schedule(ctx context.Context) bool {
	for _, v := range p.Spec.Volumes {
		for v.PersistentVolumeClaim != nil && p.claimDir(v) == "" {
			if !sleep.For(ctx, pollInterval) {
				return false
			}
		}
	}
	binding := object{"metadata": object{"name": p.Metadata.Name, "uid": p.Metadata.UID}, "target": object{"name": p.id}}
	return p.api.call(http.MethodPost, p.path("/binding"), binding, nil) == nil
}

func (p *pod) runContainer(ctx context.Context) {
	log, err := os.OpenFile(p.dir()+"/log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return // createSandbox has failed
	}
	defer log.Close()
	c := p.Spec.Containers[0]
	cmd := exec.CommandContext(ctx, "sh", append([]string{p.dir() + "/exec"}, c.Command...)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Duration(p.Spec.TerminationGracePeriodSeconds) * time.Second
	probing, stop := context.WithCancel(ctx)
	var probes sync.WaitGroup
	p.reportStatus(false)
	probes.Go(func() { p.probe(probing, c.ReadinessProbe, p.reportStatus) })
	probes.Go(func() { p.probe(probing, c.LivenessProbe, p.reportLiveness) })
	fmt.Fprintln(log, "the container has exited:", cmd.Run())
	stop()
	probes.Wait()
}

// probe reports each change of a probe's result. When ctx is done, the pod is not ready.
func (p *pod) probe(ctx context.Context, probe probe, report func(ok bool)) {
	defer p.ready.Store(false)
	client := &http.Client{Timeout: time.Duration(probe.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	passing, failures := false, 0
	for sleep.For(ctx, time.Duration(probe.PeriodSeconds)*time.Second) {
		response, err := client.Get("http://" + p.address(probe.HTTPGet.Port) + probe.HTTPGet.Path)
		if err == nil {
			response.Body.Close()
		}
		failures++
		if err == nil && response.StatusCode < http.StatusBadRequest {
			failures = 0
		}
		if failures == 0 && !passing || failures == probe.FailureThreshold {
			passing = failures == 0
			report(passing)
		}
	}
}

func (p *pod) address(port string) string {
	for _, candidate := range p.Spec.Containers[0].Ports {
		if candidate.Name == port {
			return fmt.Sprint(p.ip, ":", candidate.ContainerPort)
		}
	}
	p.t.Errorf("%s has no port %q", p.path(""), port)
	return p.ip + ":0"
}

func (p *pod) reportLiveness(alive bool) {
	if !alive {
		p.t.Errorf("%s would be restarted for its liveness probe", p.path(""))
	}
}

func (p *pod) reportStatus(ready bool) {
	p.ready.Store(ready)
	condition := object{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[ready], "lastTransitionTime": time.Now()}
	status := object{"phase": "Running", "podIP": p.ip, "conditions": []object{condition}}
	patch := object{"metadata": object{"uid": p.Metadata.UID}, "status": status}
	if err := p.api.call(http.MethodPatch, p.path("/status"), patch, nil); err != nil && !p.deleted() {
		p.t.Error(err)
	}
}
