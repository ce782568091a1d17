// Package certs builds TLS configurations from files: a certificate and its key, the trusted CAs, and a certificate
// revocation list (CRL). It reloads the files when they change, so certificates and CAs can be rotated without a
// restart. It depends only on the standard library. This package is stable.
//
//	files, err := certs.Load(certs.Config{Cert: "member.crt", Key: "member.key", CA: "ca.crt", Members: true})
//	...
//	config.TLS = &balsa.TLS{Accept: files.Accept(), Dial: files.Dial("")}
//
// With these files both sides of a connection show their certificates, and each wants one that a CA of ca.crt has
// signed. With Members that must not be one for clients alone. The configurations serve everything else that speaks
// TLS, too: tls.NewListener, a server or client of HTTP.
//
// # Files that change
//
// At most once a second a handshake looks whether a file has changed. There is no goroutine, and nothing to close. A
// link that is moved, such as the folder of a Kubernetes secret, counts as a change.
//
// Whatever cannot be used changes nothing: a key without its certificate, half a file, a file that is gone. The pair,
// the CAs and the list that were read before stay in use, and the log says so once. Connections that are open stay
// open, whatever the files say.
package certs
