package server

import (
	"time"

	"github.com/kmsd/kmsd/server/doctor"
)

// hiddenClientsWindow is how long the warning outlasts the last call that showed its cause.
const hiddenClientsWindow = time.Hour

func (n *Server) proxyWarnings() []warning {
	proxy, ok := n.api.HidingProxy(hiddenClientsWindow)
	if !ok {
		return nil
	}
	return []warning{doctor.WarnClientsHidden.New(doctor.WarnClientsHidden.Title + ": in the last hour, " + proxy +
		" sent calls with X-Forwarded-For, which is not trusted, so aws:SourceIp and the audit log have the proxy's address. " +
		"If this is your load balancer, configure it to send a PROXY header, and list it in api.proxy-protocol. Never list a client's address")}
}
