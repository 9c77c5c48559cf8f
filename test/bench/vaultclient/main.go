// Vaultclient loads a Vault server through Vault's own Go client, for one round of test/bench/server. It
// is a separate module so that kmsd does not depend on that client. It reads a job from standard
// input and writes the result to standard output. Whoever writes the job chooses the server to load.
package main

import (
	"encoding/json"
	"errors"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"
)

type job struct {
	URL, Token string
	CA         []byte
	Calls      []struct {
		Path string
		Body map[string]any
	}
	Field      string // every response must have it
	Callers    int
	Warm, Time time.Duration
}

type result struct {
	Calls     int64           // including those of the warm-up
	Latencies []time.Duration // of the calls that ended within the job's Time
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	var j job
	if err := json.NewDecoder(os.Stdin).Decode(&j); err != nil {
		return err
	}
	client, err := j.newClient()
	if err != nil {
		return err
	}
	r, err := j.closedLoop(client.Logical())
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}

// newClient returns a client with the default transport. It does not retry, so that an error ends
// the measurement.
func (j job) newClient() (*api.Client, error) {
	os.Clearenv() // the client would take addresses and proxies from it
	config := api.DefaultConfig()
	config.Address = j.URL
	config.MaxRetries = 0
	if err := config.ConfigureTLS(&api.TLSConfig{CACertBytes: j.CA}); err != nil {
		return nil, err
	}
	client, err := api.NewClient(config)
	if err != nil {
		return nil, err
	}
	client.SetToken(j.Token)
	return client, nil
}

// closedLoop lets each caller make one call after another through the shared client.
func (j job) closedLoop(vault *api.Logical) (result, error) {
	var (
		calls     atomic.Int64
		calling   sync.WaitGroup
		latencies = make([][]time.Duration, j.Callers)
		errs      = make([]error, j.Callers)
		start     = time.Now().Add(j.Warm)
		end       = start.Add(j.Time)
	)
	for i := range j.Callers {
		calling.Go(func() {
			for errs[i] == nil {
				began := time.Now()
				errs[i] = j.call(vault, int(calls.Add(1)))
				now := time.Now()
				if now.After(end) {
					return
				}
				if now.After(start) {
					latencies[i] = append(latencies[i], now.Sub(began))
				}
			}
		})
	}
	calling.Wait()
	return result{calls.Load(), slices.Concat(latencies...)}, errors.Join(errs...)
}

func (j job) call(vault *api.Logical, number int) error {
	call := j.Calls[number%len(j.Calls)]
	response, err := vault.Write(call.Path, call.Body)
	if err != nil {
		return err
	}
	if response == nil || response.Data[j.Field] == nil {
		return errors.New("the response has no " + j.Field)
	}
	return nil
}
