package manual

// KMIP is the page about KMIP clients.
const KMIP = "docs/use/kmip.md"
