package seed

import (
	"crypto/rand"
	"sync"

	"github.com/kmsd/kmsd/service"
)

// Presets tells the nodes in this process which ID and material a call of Apply gives its resource.
// A call is recognized by a random user agent that is valid only while it runs. The zero value is
// ready for use.
type Presets struct{ byAgent sync.Map }

// Find is service.Config.Preset.
func (p *Presets) Find(c *service.Call) *service.Preset {
	value, _ := p.byAgent.Load(c.Source.UserAgent)
	preset, _ := value.(*service.Preset)
	return preset
}

// Knows reports whether a user agent belongs to a running call of Apply.
func (p *Presets) Knows(userAgent string) bool {
	_, ok := p.byAgent.Load(userAgent)
	return ok
}

// offer returns the user agent for a call with the preset.
func (p *Presets) offer(preset *service.Preset) (agent string, withdraw func()) {
	agent = "kmsd-seed/" + rand.Text()
	p.byAgent.Store(agent, preset)
	return agent, func() { p.byAgent.Delete(agent) }
}
