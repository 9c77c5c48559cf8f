//go:build slow

package helm_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kmsd/kmsd/internal/sys/sleep"
)

const (
	dnsDir       = work + "/dns"
	pollInterval = 300 * time.Millisecond
)

// A kubelet runs every pod on this machine. It also stands in for the scheduler, the storage driver
// and DNS.
type kubelet struct {
	t       *testing.T
	api     *apiServer
	running sync.WaitGroup

	mu    sync.Mutex
	pods  []*pod // all that have ever existed, oldest first; guarded by mu
	hosts string // guarded by mu
}

func startKubelet(t *testing.T, api *apiServer) *kubelet {
	k := &kubelet{t: t, api: api}
	check(t, os.MkdirAll(dnsDir, 0o755))
	k.running.Go(func() {
		for sleep.For(t.Context(), pollInterval) {
			if err := k.sync(); err != nil {
				t.Log(err)
			}
		}
	})
	t.Cleanup(k.running.Wait)
	return k
}

func (k *kubelet) sync() error {
	var list struct{ Items []podObject }
	if err := k.api.get("/api/v1/pods", &list); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	wanted := map[string]bool{}
	for _, o := range list.Items {
		wanted[o.Metadata.UID] = o.Metadata.DeletionTimestamp == ""
		if !slices.ContainsFunc(k.pods, func(p *pod) bool { return p.Metadata.UID == o.Metadata.UID }) {
			k.add(o)
		}
	}
	for _, p := range k.pods {
		if !wanted[p.Metadata.UID] {
			p.terminate()
		}
	}
	return k.writeHosts()
}

// add starts a pod at an IP address that no pod has had before.
func (k *kubelet) add(o podObject) {
	number := len(k.pods) + 1
	ctx, cancel := context.WithCancel(k.t.Context())
	p := &pod{
		podObject: o, t: k.t, api: k.api, terminate: cancel,
		id: fmt.Sprint("pod", number), ip: fmt.Sprint("10.88.1.", number),
	}
	k.pods = append(k.pods, p)
	k.running.Go(func() { p.run(ctx) })
}

// writeHosts publishes localhost, the names that headless Services give to pods, and the API's Service
// with the addresses of its pods.
func (k *kubelet) writeHosts() error {
	var hosts strings.Builder
	hosts.WriteString("127.0.0.1 localhost\n")
	for _, p := range k.pods {
		if !p.gone.Load() && (p.namedEarly.Load() || p.ready.Load()) {
			fmt.Fprintf(&hosts, "%s %s.%s.%s.svc.cluster.local\n", p.ip, p.Spec.Hostname, p.Spec.Subdomain, p.Metadata.Namespace)
		}
		if p.ready.Load() {
			fmt.Fprintf(&hosts, "%s kmsd.%s.svc\n", p.ip, p.Metadata.Namespace)
		}
	}
	if hosts.String() == k.hosts {
		return nil
	}
	k.hosts = hosts.String()
	if err := os.WriteFile(dnsDir+"/next", []byte(k.hosts), 0o644); err != nil {
		return err
	}
	return os.Rename(dnsDir+"/next", dnsDir+"/hosts")
}

// podsIn returns the pods of a namespace for which keep returns true.
func (k *kubelet) podsIn(namespace string, keep func(*pod) bool) []*pod {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(k.pods), func(p *pod) bool { return p.Metadata.Namespace != namespace || !keep(p) })
}
