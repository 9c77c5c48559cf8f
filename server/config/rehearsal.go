package config

// IsolateRehearsal clears the settings through which a rehearsal's node would reach what the original
// cluster uses. kmsd cannot tell the original's locations from others, so it uses none.
func (c *Config) IsolateRehearsal() {
	c.Backup.Dir = ""
	c.Audit = c.Audit.withoutTargets()
	c.Cluster.Peers = nil
	c.Traces.Endpoint = ""
}

// withoutTargets returns the settings of a log that is sent nowhere.
func (c *Audit) withoutTargets() Audit {
	return Audit{Dir: c.Dir, Durability: c.Durability, Keep: c.Keep, AwaitLimit: c.AwaitLimit, Unsent: "skip", env: c.env}
}
