package nodecmd

// apiCAFlag is embedded by the commands that create a cluster from an existing state.
type apiCAFlag struct {
	KeepAPICA bool `name:"keep-api-ca" help:"Keep the previous cluster's API CA, so that clients need no change. They will also still trust its nodes, so do not use this after a compromise."`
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
