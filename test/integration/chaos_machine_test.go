//go:build netns

package integration_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// powerOff simulates a power failure, in which none of the node's connections is closed.
func (c *chaos) powerOff(ctx context.Context, b injection) (bool, error) {
	return c.lose(ctx, b.victim, b.length)
}

// lose takes a machine offline until the others serve without it, and for d. When it returns, it
// has forgotten its connections.
func (c *chaos) lose(ctx context.Context, h *host, d time.Duration) (bool, error) {
	h.power.Lock()
	defer h.power.Unlock()
	err := c.net.unplug(h.at)
	h.process().Kill()
	if err == nil {
		err = c.recoverWithout(ctx, h)
	}
	if err == nil {
		wait(ctx, time.After(d))
		for !c.net.connectionsExpired(h.at) && wait(ctx, time.After(pollInterval)) {
		}
	}
	return err == nil, errors.Join(err, c.net.plug(h.at))
}

// unplug drops all packets from and to a node.
func (w *network) unplug(i int) error {
	if err := w.cut(w.around(i)); err != nil {
		return err
	}
	return w.setClientLink(i, unusedMAC+" nud permanent", 1)
}

// plug undoes unplug.
func (w *network) plug(i int) error {
	if err := w.heal(w.around(i)); err != nil {
		return err
	}
	return w.setClientLink(i, "", 0)
}

// around returns all directed links from and to a node.
func (w *network) around(i int) []directedLink {
	var others []int
	for j := range w.nodes {
		if j != i {
			others = append(others, j)
		}
	}
	return between([]int{i}, others)
}

// setClientLink sets or clears the static neighbor entries between a node and its clients, and sets
// how often an orphaned socket tries to tell its peer that it is closed.
func (w *network) setClientLink(i int, address string, tries int) error {
	verb := "del"
	if address != "" {
		verb, address = "replace", " lladdr "+address
	}
	link := fmt.Sprint(namePrefix, "a", i+1)
	if err := ip(nil, fmt.Sprintf("neigh %s %s%s dev %s", verb, clientIP(i), address, link)); err != nil {
		return err
	}
	if err := ip([]string{"-n", namespace(i)}, fmt.Sprintf("neigh %s 198.18.%d.1%s dev clients", verb, i+1, address)); err != nil {
		return err
	}
	_, err := w.inside(i, fmt.Sprintf("echo %d > /proc/sys/net/ipv4/tcp_orphan_retries", tries))
	return err
}

// inside runs a line of shell in a node's namespace.
func (w *network) inside(i int, line string) (string, error) {
	out, err := exec.Command("ip", "netns", "exec", namespace(i), "sh", "-c", line).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return string(out), err
}

// connectionsExpired reports whether the kernel has given up the connections of a node that is dead.
func (w *network) connectionsExpired(i int) bool {
	out, err := w.inside(i, "cat /proc/net/tcp")
	for line := range strings.Lines(out) {
		if fields := strings.Fields(line); len(fields) > 3 && strings.Contains(" 01 04 08 09 0B ", " "+fields[3]+" ") {
			return false
		}
	}
	return err == nil
}
