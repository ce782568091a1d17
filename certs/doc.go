// Package certs builds TLS configurations from files, and reloads the files when they change. Use it to rotate
// certificates and CAs without a restart. The files are a certificate and its key, the trusted CAs, and a certificate
// revocation list (CRL). It depends only on the standard library. This package is stable.
//
//	files, err := certs.Load(certs.Config{Cert: "member.crt", Key: "member.key", CA: "ca.crt", Members: true})
//	...
//	config.TLS = &balsa.TLS{Accept: files.Accept(), Dial: files.Dial("")}
//
// This configures mutual TLS (mTLS): each side presents its certificate, and requires one signed by a CA in ca.crt.
// With Members, a client-only certificate is rejected. The configurations also work for any other use of TLS, such as
// tls.NewListener or an HTTP server or client.
//
// # Certificate rotation
//
// At most once per second, a handshake checks whether a file has changed. There is nothing to close.
// Repointing a symbolic link, as Kubernetes does for a mounted secret, counts as a change.
//
// Invalid files are ignored: a key without its certificate, a partially written file, a missing file. The previous key
// pair, CAs and CRL stay in use, and the failure is logged once.
//
// # Revocation
//
// The connections of balsa.TLS and of the server's client ports are verified again within about a second after a file
// has changed. Those whose certificate is now revoked, or has no trusted CA, are closed, and all others stay open. A
// client's connection is also closed when its certificate expires, but a connection between members is not. With any
// other use, such as tls.NewListener, a change applies only to new connections.
package certs
