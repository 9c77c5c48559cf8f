package manual

// Files is the page whose commands test/files runs.
const Files = "docs/use/files.md"

// SecretRotation is the page whose commands test/rotation runs.
const SecretRotation = "docs/use/secret-rotation.md"
