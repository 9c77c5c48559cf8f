package nodecmd

import "github.com/kmsd/kmsd/server/doctor"

// apiCAFlag is embedded by the commands that create a cluster from an existing state.
type apiCAFlag struct {
	KeepAPICA bool `name:"keep-api-ca" help:"Keep the previous cluster's API CA, so that clients need no change. They will also still trust its nodes, so do not use this after a compromise."`
}

// describeLosses says what a recovery or a restore will take from clients.
func (f apiCAFlag) describeLosses() string {
	const sessions = "All sessions will end, so " + doctor.RestartClients + " afterward."
	if f.KeepAPICA {
		return sessions
	}
	return "The API CA will be replaced, so clients and load balancers that trust it will fail until they have the new one.\n" + sessions
}

// describeAPICA tells the operator what clients need. where names the place of the new certificate.
func (f apiCAFlag) describeAPICA(where string, rehearsal bool) string {
	if f.KeepAPICA && rehearsal {
		return "The API CA is kept, so clients also trust this copy: keep it out of the load balancer and DNS."
	}
	if f.KeepAPICA {
		return "The API CA is kept, so clients also trust the former nodes: remove those from the load balancer and DNS."
	}
	return "The API CA is new; set AWS_CA_BUNDLE to " + where + "."
}
