package server

import "github.com/balsa-raft/balsa/server/internal/listener"

func (c Config) openDoors() (ds listener.Set, err error) {
	for _, group := range []struct {
		to        *[]listener.Listener
		addresses []string
	}{{&ds.Clients, c.ListenClients}, {&ds.ClientHTTP, c.ListenClientHTTP}, {&ds.Probes, c.ListenHTTP}} {
		if *group.to, err = listener.Listen(group.addresses, c.ClientTLS); err != nil {
			ds.Close()
			return listener.Set{}, err
		}
	}
	return ds, nil
}

// CanListen returns an error if the server could not answer at the addresses for clients, because another program does,
// for example.
func (c Config) CanListen() error {
	ds, err := c.openDoors()
	ds.Close()
	return err
}
