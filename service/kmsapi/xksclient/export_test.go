package xksclient

// SetPort replaces port 443 with a test server's port.
func (c *Client) SetPort(port string) { c.port = port }

// Enter counts a call as in flight, unless the limit is reached.
func (c *Client) Enter(p *Proxy) bool { return c.enter(p) }

// Leave undoes Enter.
func (c *Client) Leave(p *Proxy) { c.leave(p) }
