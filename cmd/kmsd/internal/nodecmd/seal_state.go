package nodecmd

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/backupfile"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	kmscrypto "github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/server/config"
)

// stateReader reads the node's state, to find out whether a seal is one of its keys. It reads the files
// of a stopped node, and asks a running one.
func stateReader(std *cli.Streams, cfg *config.Config) config.StateReader {
	return func(ctx context.Context, rootKey []byte) (*fsm.View, error) {
		state, stoppedErr := cfg.ReadStoppedState(ctx, rootKey)
		if stoppedErr == nil {
			return state, nil
		}
		state, err := readRunningState(ctx, std, cfg.Data, rootKey)
		if err != nil {
			return nil, errors.Join(stoppedErr, err)
		}
		return state, nil
	}
}

func readRunningState(ctx context.Context, std *cli.Streams, dataDir string, rootKey []byte) (*fsm.View, error) {
	root, err := kmscrypto.ParseRoot(slices.Clone(rootKey))
	if err != nil {
		return nil, err
	}
	client, err := socketClient(std, dataDir)
	if err != nil {
		return nil, err
	}
	var export bytes.Buffer
	if err := client.Export(ctx, &export); err != nil {
		return nil, err
	}
	var keys backupfile.Keys
	keys.AddRoot(root)
	live, err := keys.Read(bytes.NewReader(export.Bytes()))
	if err != nil {
		return nil, err
	}
	return live.Machine.View(), nil
}
