package config

import (
	"path/filepath"
	"strings"

	"github.com/kmsd/kmsd/server/doctor"
)

// DescribeHost describes an installation by its settings. file is the configuration file, or empty.
func DescribeHost(runs, name, data, file, seal string) doctor.Host {
	h := doctor.Host{Runs: runs, Name: name}
	h.Data, _ = filepath.Abs(data) // it fails only without a working directory
	if file != "" {
		h.Config, _ = filepath.Abs(file)
	}
	if path, ok := strings.CutPrefix(seal, SealFile+":"); ok {
		h.SealFile = path
	}
	if seal == TPMSeal {
		h.TPMFile = TPMCredentialFile(h.Config)
	}
	return h
}
