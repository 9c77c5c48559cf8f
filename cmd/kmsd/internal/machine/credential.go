package machine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/bounded"
	"github.com/kmsd/kmsd/server/config"
)

// decryptCredentials adds to env the credentials of seals, decrypted as systemd will at the service's next
// start. It does nothing unless it runs as root, and leaves out a credential whose file it does not know.
func (h Host) decryptCredentials(ctx context.Context, env *config.Environment, configFile string, seals ...string) error {
	if os.Geteuid() != 0 || env.Getenv("CREDENTIALS_DIRECTORY") != "" {
		return nil
	}
	env.Credentials = map[string][]byte{}
	for _, setting := range seals {
		name, ok := strings.CutPrefix(setting, config.SealCredential+":")
		if !ok {
			continue
		}
		path := h.credentialFile(ctx, name, configFile)
		if path == "" {
			continue
		}
		key, err := h.DecryptFile(ctx, name, path)
		if err != nil {
			return err
		}
		env.Credentials[name] = key
	}
	return nil
}

// DecryptFile returns the secret in a credential's file.
func (h Host) DecryptFile(ctx context.Context, name, path string) ([]byte, error) {
	credential, err := bounded.ReadFile(path, bounded.DefaultLimit)
	if err != nil {
		return nil, err
	}
	key, err := h.Decrypt(ctx, name, credential)
	if err != nil {
		return nil, fmt.Errorf("decrypting %s: %w", path, err)
	}
	return key, nil
}

// credentialFile returns the file from which the node's unit loads an encrypted credential, or "". It asks
// the unit, so that the node's settings cannot make root decrypt what the service would not get.
func (h Host) credentialFile(ctx context.Context, name, configFile string) (path string) {
	values, _ := h.unitSetting(ctx, configFile, "LoadCredentialEncrypted")
	for _, value := range values {
		if id, file, _ := strings.Cut(value, ":"); id == name {
			path = file
		}
	}
	if !filepath.IsAbs(path) || strings.Contains(path, "%") { // only systemd can resolve it
		return ""
	}
	return path
}
