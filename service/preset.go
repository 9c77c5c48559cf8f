package service

// A Preset replaces the random parts of a new key or secret. It exists for development clusters.
type Preset struct {
	// ID is a key's ID, or the suffix of a secret's ARN.
	ID string
	// Secret and Public are a key's material, as crypto.GenerateKey returns it. They must not be modified.
	Secret, Public []byte
}

// Preset returns what Config.Preset has for this call, or nil.
func (r *Request) Preset() *Preset {
	if r.service == nil || r.service.preset == nil {
		return nil
	}
	return r.service.preset(r.Call)
}
