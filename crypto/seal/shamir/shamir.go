package shamir

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kmsd/kmsd/crypto/seal"
)

// Kind is the kind of these seals.
const Kind = "shamir"

const (
	keySize  = 32
	saltSize = 16
	// Keep is how long entered shares are kept after the most recent one, while more are needed.
	Keep = 15 * time.Minute
)

// Config configures a Seal.
type Config struct {
	// Needed is the threshold and Total is the number of shares, for a new set. Both range from 2
	// to MaxShares.
	Needed, Total int
	// Create makes a new set when something is to be sealed and no set is open.
	Create bool
	// Ask prompts an operator for a share, and why explains what is missing. If Ask is nil, the
	// seal is unavailable until Add has received enough shares.
	Ask func(ctx context.Context, why string) (string, error)
	// Now returns the current time. Default: time.Now.
	Now func() time.Time
}

// A Seal opens once a threshold of shares has been entered.
type Seal struct {
	*seal.Remote
	service *service
}

// New returns a seal. It does not prompt for shares.
func New(cfg Config) (*Seal, error) {
	if err := checkThreshold(cfg.Needed, cfg.Total); err != nil {
		return nil, err
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	p := &service{cfg: cfg}
	return &Seal{seal.NewRemote(Kind, p), p}, nil
}

// service is the seal.KeyService that collects shares and derives keys from their secret.
type service struct {
	cfg Config

	mu   sync.Mutex
	sets []*set    // guarded by mu: those that were seen on the disk or made, the one in use last
	last time.Time // guarded by mu: when the last share was given
	made []string  // guarded by mu: nil if no set was made, or its shares were taken
}

var _ seal.KeyService = (*service)(nil)

// TakeNewShares returns the shares that were generated since the last call, or nil. They are not stored
// anywhere else.
func (s *Seal) TakeNewShares() []string {
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	made := s.service.made
	s.service.made = nil
	return made
}

// SetPrompt sets the function that prompts for shares; see Config.Ask. It must not be called while
// the seal is in use.
func (s *Seal) SetPrompt(ask func(ctx context.Context, why string) (string, error)) {
	s.service.cfg.Ask = ask
}

// A Progress reports how many shares of a set have been entered.
type Progress struct {
	Set    string
	Needed int
	Given  []int // the numbers of the entered shares; none once the set is open
	Open   bool
}

// String says what is missing.
func (p Progress) String() string {
	if len(p.Given) == 0 {
		return fmt.Sprintf("%d shares of set %s are missing", p.Needed, p.Set)
	}
	return fmt.Sprintf("%d of %d shares of set %s are missing; share numbers received: %s", p.Needed-len(p.Given), p.Needed, p.Set, strings.Trim(fmt.Sprint(p.Given), "[]"))
}

// missing is the error for a set that has not reached its threshold.
type missing struct{ Progress }

// Error implements error.
func (m missing) Error() string { return m.String() }

// Is matches seal.ErrUnavailable, so that callers wait for more shares.
func (missing) Is(target error) bool { return target == seal.ErrUnavailable }

// Add accepts a share that an operator entered, and returns the progress of its set. Errors never
// include the share's value.
func (s *Seal) Add(text string) (*Progress, error) {
	one, err := parseShare(text)
	if err != nil {
		return nil, err
	}
	p := s.service
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expire()
	i := slices.IndexFunc(p.sets, func(s *set) bool { return s.id == one.set })
	if i < 0 {
		return nil, fmt.Errorf("share %d belongs to set %s, which cannot unseal this node", one.number, one.set)
	}
	if err := p.sets[i].add(one); err != nil {
		return nil, err
	}
	p.last = p.cfg.Now()
	return p.sets[i].progress(), nil
}

// Forget drops the entered shares of all sets that have not reached their threshold.
func (s *Seal) Forget() {
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	s.service.forget()
}

// Progress returns the progress of each set that could unseal the node.
func (s *Seal) Progress() (out []Progress) {
	s.service.mu.Lock()
	defer s.service.mu.Unlock()
	s.service.expire()
	for _, s := range s.service.sets {
		out = append(out, *s.progress())
	}
	return out
}

func (s *set) progress() *Progress {
	p := &Progress{Set: s.id, Needed: s.needed, Given: []int{}, Open: s.secret != nil}
	for _, one := range s.shares {
		p.Given = append(p.Given, one.number)
	}
	return p
}

func (p *service) forget() {
	for _, s := range p.sets {
		s.forget()
	}
}

func (p *service) expire() {
	if p.cfg.Now().Sub(p.last) > Keep {
		p.forget()
	}
}

// NewKey implements seal.KeyService. It reuses an open set, so the holders of its shares can also
// open whatever is sealed later.
func (p *service) NewKey(context.Context, seal.Binding) (key, wrapped []byte, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var in *set
	for _, s := range p.sets {
		if s.secret != nil {
			in = s
		}
	}
	if in == nil {
		if in, err = p.createSet(); err != nil {
			return nil, nil, err
		}
	}
	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // never fails
	key, err = in.key(salt)
	return key, append(slices.Clone(in.head), salt...), err
}

// createSet generates a new set.
func (p *service) createSet() (*set, error) {
	if !p.cfg.Create {
		return nil, errors.New("the node was unsealed without this seal's shares, so it cannot seal with them: remove the seal from the node's configuration, restart the node, and create new shares later with kmsd seal change")
	}
	s, shares, err := newSet(p.cfg.Needed, p.cfg.Total)
	if err != nil {
		return nil, err
	}
	for _, one := range shares {
		p.made = append(p.made, one.text())
		clear(one.value())
	}
	p.sets = append(p.sets, s)
	return s, nil
}

// OpenKey implements seal.KeyService.
func (p *service) OpenKey(ctx context.Context, wrapped []byte, _ seal.Binding) ([]byte, error) {
	named, salt, err := parseHead(wrapped)
	if err != nil {
		return nil, err
	}
	if len(salt) != saltSize {
		return nil, errors.New("kmsd: the metadata of the seal's shares was modified on disk")
	}
	for refused := ""; ; {
		key, err := p.open(named, salt)
		if _, needsShares := errors.AsType[missing](err); !needsShares {
			return key, err
		}
		if p.cfg.Ask == nil {
			return nil, fmt.Errorf("%w (kmsd unseal)", err)
		}
		text, askErr := p.cfg.Ask(ctx, refused+err.Error())
		if askErr != nil {
			return nil, errors.Join(fmt.Errorf("%s%w", refused, err), askErr)
		}
		refused = ""
		if _, err := (&Seal{service: p}).Add(text); err != nil {
			refused = err.Error() + "; "
		}
	}
}

// open returns the key if the set has its secret.
func (p *service) open(named *set, salt []byte) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expire()
	i := slices.IndexFunc(p.sets, func(s *set) bool { return string(s.head) == string(named.head) })
	if i < 0 {
		i = len(p.sets)
		p.sets = append(p.sets, named)
	}
	if p.sets[i].secret == nil {
		return nil, missing{*p.sets[i].progress()}
	}
	return p.sets[i].key(salt)
}
