package manual

// The pages for application developers, whose examples test/clients runs.
const (
	SDKs     = "docs/use/sdks.md"
	Examples = "examples/README.md"
	Tools    = "docs/use/tools.md"
	Testing  = "docs/use/testing.md"
)
