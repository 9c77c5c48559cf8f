package manual

// More pages for operators, whose commands test/clients runs.
const (
	Sites           = "docs/operate/sites.md"
	Monitoring      = "docs/operate/monitoring.md"
	Troubleshooting = "docs/operate/troubleshooting.md"
	Upgrade         = "docs/operate/upgrade.md"
)
