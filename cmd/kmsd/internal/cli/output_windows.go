package cli

// ProtectOutput does nothing on Windows, where a file inherits its folder's access control list.
func (s *Streams) ProtectOutput() {}
