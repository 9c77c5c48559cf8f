package manual

// Files is the page whose commands test/files runs.
const Files = "docs/use/files.md"
