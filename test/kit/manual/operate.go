package manual

// Kubernetes is the page whose commands test/helm and test/containers run.
const Kubernetes = "docs/operate/kubernetes.md"

// More pages for operators, whose commands test/clients runs.
const (
	BadDay          = "docs/operate/bad-day.md"
	Compliance      = "docs/operate/compliance.md"
	Compromise      = "docs/operate/compromise.md"
	CompromisedNode = "docs/operate/compromised-node.md"
	StolenOperator  = "docs/operate/stolen-operator.md"
	Identity        = "docs/operate/recovery-identity.md"
	Rollback        = "docs/operate/rollback.md"
	Sites           = "docs/operate/sites.md"
	Monitoring      = "docs/operate/monitoring.md"
	Troubleshooting = "docs/operate/troubleshooting.md"
	Upgrade         = "docs/operate/upgrade.md"
)
