package trailapi

var Remedies = remedies

// OmissionReasons returns, by operation, why the report omits some of its calls.
func OmissionReasons() map[string]string {
	reasons := map[string]string{}
	for operation, o := range omissions {
		reasons[operation] = o.reason
	}
	return reasons
}
