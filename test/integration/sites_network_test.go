//go:build netns && sites

package integration_test

import (
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// siteRoundTrip is the round-trip time between two sites.
const siteRoundTrip = 80 * time.Millisecond

// A wan routes IP packets between the nodes' namespaces and the test's, and delays those between sites. It
// runs in this process, because many kernels lack netem.
type wan []*wanHost

type wanHost struct {
	tun     *os.File
	site    string // empty for the clients, which are near every node
	off     atomic.Bool
	delayed chan delayedPacket
}

type delayedPacket struct {
	data []byte
	from *wanHost
	due  time.Time
}

func wanIP(host int) string { return fmt.Sprint("198.19.1.", host+1) }

// newWAN creates a namespace for each node, in the given site. The last host is the test's namespace.
func newWAN(t *testing.T, sites []string) (w wan) {
	newNetwork(t, 0) // for its lock and its cleanup
	for i, site := range append(slices.Clone(sites), "") {
		name := fmt.Sprint(namePrefix, "t", i)
		w = append(w, &wanHost{tun: openTUN(t, name), site: site, delayed: make(chan delayedPacket, 4096)})
		var inside []string
		if site != "" {
			inside = []string{"-n", namespace(i)}
			must(t, "making a namespace", 0, ip(nil, "netns add "+namespace(i), "link set "+name+" netns "+namespace(i)))
			must(t, "enabling loopback", 0, ip(inside, "link set lo up"))
		}
		must(t, "adding an address", 0, ip(inside, "addr add "+wanIP(i)+"/24 dev "+name, "link set "+name+" up"))
	}
	done := make(chan struct{})
	t.Cleanup(func() { close(done) })
	for _, h := range w {
		go w.route(h)
		go h.deliverDelayed(done)
	}
	return w
}

func openTUN(t *testing.T, name string) *os.File {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	must(t, "opening a TUN device", fd, err)
	request, err := unix.NewIfreq(name)
	must(t, "naming it", request, err)
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	must(t, "configuring it", 0, unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	tun := os.NewFile(uintptr(fd), name)
	t.Cleanup(func() { _ = tun.Close() })
	return tun
}

// route forwards a host's IPv4 packets, by the last byte of their destination.
func (w wan) route(from *wanHost) {
	for {
		p := make([]byte, 1500)
		n, err := from.tun.Read(p)
		if err != nil {
			return
		}
		if n < 20 || p[0]>>4 != 4 || int(p[19]-1) >= len(w) {
			continue
		}
		if to := w[p[19]-1]; to.site == from.site || to.site == "" || from.site == "" {
			to.deliver(from, p[:n])
		} else {
			to.delayed <- delayedPacket{p[:n], from, time.Now().Add(siteRoundTrip / 2)}
		}
	}
}

func (h *wanHost) deliverDelayed(done <-chan struct{}) {
	for {
		select {
		case p := <-h.delayed:
			time.Sleep(time.Until(p.due))
			h.deliver(p.from, p.data)
		case <-done:
			return
		}
	}
}

// deliver also drops the packets that were under way when a host was switched off.
func (h *wanHost) deliver(from *wanHost, packet []byte) {
	if !h.off.Load() && !from.off.Load() {
		_, _ = h.tun.Write(packet) // TCP retransmits
	}
}
