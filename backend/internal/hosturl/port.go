package hosturl

import (
	"errors"
	"net"
	"strconv"
)

// CheckPorts returns an error if each address has a port above 65535, so that no wait for a server
// can succeed. One other address suffices, because drivers skip those that fail. The error does not
// quote the port, which may be a part of a password.
func CheckPorts(addresses ...string) error {
	for _, address := range addresses {
		_, port, _ := net.SplitHostPort(address)
		if _, err := strconv.ParseUint(port, 10, 16); !errors.Is(err, strconv.ErrRange) {
			return nil
		}
	}
	return errors.New("invalid port: want 1 to 65535")
}
