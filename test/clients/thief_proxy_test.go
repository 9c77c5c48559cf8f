package clients_test

import (
	"net/http"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/test/kit/manual"
)

// proxyHeader returns a header of version 2 of the PROXY protocol (section 2.2 of its specification).
func proxyHeader(command, family byte, addresses []byte) []byte {
	return slices.Concat([]byte("\r\n\r\n\x00\r\nQUIT\n"), []byte{command, family, 0, byte(len(addresses))}, addresses)
}

// tryProxies makes the custody calls through HAProxy, and with the PROXY headers that name no
// network client. None of them may count as the admin socket.
func (x *theft) tryProxies() {
	const local, proxy, unspecified, unixStream = 0x20, 0x21, 0x00, 0x31
	kms3 := x.site.hosts["kms3"]
	path := make([]byte, 108)
	copy(path, kms3.path("/var/lib/kmsd/admin.sock"))
	paths := slices.Concat(path, path)

	openDocument(x.t, manual.Install).run(x.t, x.site, setUpBalancer)
	status := parseTheftRow("call GetStatus GET /v1/status", 0)
	for name, way := range map[string]struct {
		door
		served bool
	}{
		"HAProxy":               {door{address: x.site.balancer()}, true},
		"UNKNOWN":               {door{kms3.api, []byte("PROXY UNKNOWN\r\n")}, true},
		"LOCAL":                 {door{kms3.api, proxyHeader(local, unspecified, nil)}, true},
		"LOCAL with Unix paths": {door{kms3.api, proxyHeader(local, unixStream, paths)}, true},
		"PROXY with Unix paths": {door{kms3.api, proxyHeader(proxy, unixStream, paths)}, false},
	} {
		await(x.t, "a signed call through "+name, func() bool {
			_, code := x.send(status, way.door, x.credentials["root"])
			return (code == http.StatusOK) == way.served
		})
		for _, r := range slices.DeleteFunc(readTheftRows("call"), func(r theftRow) bool { return !r.isCustody() }) {
			if answer, _ := x.send(r, way.door, x.credentials["root"]); strings.Contains(answer, "admin socket") != way.served {
				x.t.Errorf("%v through %s: %s", r, name, answer)
			}
			if answer, _ := x.send(r, way.door, nil); strings.Contains(answer, "MissingAuthenticationToken") != way.served {
				x.t.Errorf("%v through %s, unsigned: %s", r, name, answer)
			}
		}
	}
}
