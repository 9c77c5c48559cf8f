package config

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/wire"
)

// HSM configures the HSMs of custom key stores.
type HSM struct {
	Clusters string `env:"CLUSTERS" placeholder:"FILE" help:"YAML file that lists the HSMs that custom key stores use in place of CloudHSM clusters (see docs/use/custom-key-stores.md). Every node must list the same tokens. The file is read at startup. Default: none."`
}

// HSMs are a node's HSMs. They need to be closed only once they have been used.
type HSMs struct {
	ByCluster map[string]kmsapi.Module
	tokens    []*pkcs11.Token
}

// Read loads the file of HSMs, without contacting any of them.
func (c *HSM) Read(ctx context.Context, log *slog.Logger) (HSMs, error) {
	all := HSMs{ByCluster: map[string]kmsapi.Module{}}
	if c.Clusters == "" {
		return all, nil
	}
	tree, err := ReadYAML(c.Clusters)
	if err != nil {
		return all, fmt.Errorf("--hsm-clusters: %w", err)
	}
	for _, id := range slices.Sorted(maps.Keys(tree)) {
		if !cloudHSMID.MatchString(id) {
			return all, fmt.Errorf("--hsm-clusters: %s: each ID must be cluster- followed by 11 to 16 letters or digits from 2 to 7", c.Clusters)
		}
		members, _ := tree[id].(map[string]any)
		if err := all.add(ctx, id, members, log); err != nil {
			return all, fmt.Errorf("--hsm-clusters: %s: %s: %w", c.Clusters, id, err)
		}
	}
	return all, nil
}

// cloudHSMID is AWS's CloudHsmClusterIdType.
var cloudHSMID = lazyre.New(`^cluster-[2-7a-zA-Z]{11,16}$`)

func (all *HSMs) add(ctx context.Context, id string, members map[string]any, log *slog.Logger) error {
	account, _ := members["account"].(string)
	password, _ := members["password"].(string)
	uri, _ := members["token"].(string)
	uri, isURI := strings.CutPrefix(uri, pkcs11.Kind+":")
	switch length := utf8.RuneCountInString(password); {
	case len(members) != 3 || !isURI:
		return errors.New("a cluster must have exactly the fields token (pkcs11:…), account and password")
	case !awstypes.ValidAccount(account):
		return errors.New("account must be 12 digits, in quotes")
	case length < 7 || length > 32: // AWS: KeyStorePasswordType
		return errors.New("password must be 7 to 32 characters, in quotes")
	}
	program, err := pkcs11HelperPath()
	if err != nil {
		return err
	}
	token, err := pkcs11.NewToken(ctx, pkcs11.TokenConfig{URI: uri, Program: program, Logger: log.With("module", id)})
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	if token.HasPIN([]byte(password)) {
		return errors.New("password must not be the token's PIN: the account knows the password")
	}
	all.tokens = append(all.tokens, token)
	all.ByCluster[id] = kmsapi.Module{Account: account, Password: wire.SensitiveString(password), Token: token}
	return nil
}

// Close closes all tokens.
func (all *HSMs) Close() {
	for _, token := range all.tokens {
		token.Close()
	}
}

// pkcs11HelperPath returns the path of kmsd-pkcs11, the program that loads HSM libraries.
func pkcs11HelperPath() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("finding %s beside this program: %w", pkcs11.Program, err)
	}
	return filepath.Join(filepath.Dir(self), pkcs11.Program), nil
}
