package delivery

import "net"

// querySocket calls ask with the file descriptor of conn.
func querySocket(conn *net.TCPConn, ask func(fd int) (int, error)) (n int, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	controlled := raw.Control(func(fd uintptr) { n, err = ask(int(fd)) })
	if controlled != nil {
		return 0, controlled
	}
	return n, err
}
